// Runs the produce and latency loads of client_harness.h through Apache Kafka's Java producer.
import com.sun.management.OperatingSystemMXBean;
import java.lang.management.ManagementFactory;
import java.util.Arrays;
import java.util.HashMap;
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.Callback;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public class JavaProducer {
    // The warm-up runs in several calls, so that the JIT compiler has seen the end of the loop before the measurement.
    static final int WARM_UP_CALLS = 10;
    static final byte[] VALUE = "x".repeat(100).getBytes();

    static long produce(KafkaProducer<byte[], byte[]> producer, String topic, int records) {
        AtomicLong acknowledged = new AtomicLong();
        Callback done = (metadata, error) -> {
            if (error == null) acknowledged.incrementAndGet();
            else error.printStackTrace();
        };
        for (int i = 0; i < records; i++) producer.send(new ProducerRecord<>(topic, VALUE), done);
        producer.flush();
        return acknowledged.get();
    }

    static long[] roundTrips(KafkaProducer<byte[], byte[]> producer, String topic, int records) throws Exception {
        long[] samples = new long[records];
        for (int i = 0; i < records; i++) {
            long sent = System.nanoTime();
            producer.send(new ProducerRecord<>(topic, VALUE)).get();
            samples[i] = System.nanoTime() - sent;
        }
        Arrays.sort(samples);
        return samples;
    }

    public static void main(String[] arguments) throws Exception {
        boolean latency = arguments[0].equals("latency");
        Map<String, String> options = new HashMap<>();
        for (int i = 1; i + 1 < arguments.length; i += 2) options.put(arguments[i], arguments[i + 1]);
        String topic = options.get("--topic");
        int records = Integer.parseInt(options.get("--records"));
        int warmUp = Integer.parseInt(options.get("--warm-up")) / WARM_UP_CALLS;
        Map<String, Object> settings = Map.of("bootstrap.servers", "127.0.0.1:" + options.get("--port"),
            "enable.idempotence", true, "linger.ms", latency ? 0 : 5, "batch.size", 128 << 10);
        var system = ManagementFactory.getPlatformMXBean(OperatingSystemMXBean.class);
        try (var producer = new KafkaProducer<>(settings, new ByteArraySerializer(), new ByteArraySerializer())) {
            if (latency) {
                for (int i = 0; i < WARM_UP_CALLS; i++) roundTrips(producer, topic, warmUp);
                long[] samples = roundTrips(producer, topic, records);
                System.out.printf("{\"records\": %d, \"p50_ns\": %d, \"p99_ns\": %d}%n", records, samples[records / 2],
                    samples[(int) (records * 99L / 100)]);
                return;
            }
            for (int i = 0; i < WARM_UP_CALLS; i++) produce(producer, topic, warmUp);
            long cpu = system.getProcessCpuTime();
            long started = System.nanoTime();
            long acknowledged = produce(producer, topic, records);
            cpu = system.getProcessCpuTime() - cpu;
            long wall = System.nanoTime() - started;
            System.out.printf("{\"records\": %d, \"cpu_ns\": %d, \"wall_ns\": %d}%n", acknowledged, cpu, wall);
        }
    }
}
