// Runs the consume load of client_harness.h through Apache Kafka's Java consumer.
import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteBufferDeserializer;

public class JavaConsumer {
    // Each pass has its own consumer, so that the JIT compiler is warm but nothing has been prefetched.
    static final int WARM_UP_PASSES = 3;

    static String consume(String port, String topic, long records) {
        Map<String, Object> settings = Map.of("bootstrap.servers", "127.0.0.1:" + port, "auto.offset.reset", "earliest",
            "check.crcs", true, "max.partition.fetch.bytes", 1 << 20, "receive.buffer.bytes", -1);
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        // Unlike ByteArrayDeserializer, this one does not copy.
        try (var consumer = new KafkaConsumer<>(settings, new ByteBufferDeserializer(), new ByteBufferDeserializer())) {
            long cpu = system.getProcessCpuTime();
            long started = System.nanoTime();
            consumer.assign(List.of(new TopicPartition(topic, 0)));
            long next = 0;
            while (next < records) {
                var polled = consumer.poll(Duration.ofSeconds(30));
                if (polled.isEmpty()) throw new IllegalStateException("no record arrived in 30 s");
                for (var record : polled) {
                    if (record.offset() != next++ || record.value().remaining() != 100) {
                        throw new IllegalStateException("a record is wrong");
                    }
                }
            }
            return String.format("{\"records\": %d, \"cpu_ns\": %d, \"wall_ns\": %d}", next,
                system.getProcessCpuTime() - cpu, System.nanoTime() - started);
        }
    }

    public static void main(String[] arguments) {
        Map<String, String> options = new HashMap<>();
        for (int i = 1; i + 1 < arguments.length; i += 2) options.put(arguments[i], arguments[i + 1]);
        String result = "";
        for (int pass = 0; pass <= WARM_UP_PASSES; pass++) {
            result = consume(options.get("--port"), options.get("--topic"), Long.parseLong(options.get("--records")));
        }
        System.out.println(result);
    }
}
