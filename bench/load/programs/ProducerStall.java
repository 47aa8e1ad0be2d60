// Sends a record to each of two partitions every 5 ms with the Java producer's default settings, until it gets input.
// It prints "ready" after the warm-up, and finally the longest time from a send to its acknowledgement in milliseconds.
import java.util.Map;
import java.util.concurrent.atomic.AtomicLong;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;

public class ProducerStall {
    static final AtomicLong longest = new AtomicLong();

    static void sendToBoth(KafkaProducer<String, String> producer, String topic) throws InterruptedException {
        for (int partition = 0; partition < 2; partition++) {
            long sent = System.nanoTime();
            producer.send(new ProducerRecord<>(topic, partition, null, "probe"), (metadata, error) -> {
                if (error != null) {
                    error.printStackTrace();
                    Runtime.getRuntime().halt(1);
                }
                longest.accumulateAndGet(System.nanoTime() - sent, Math::max);
            });
        }
        Thread.sleep(5);
    }

    public static void main(String[] arguments) throws Exception {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0]);
        try (var producer = new KafkaProducer<>(settings, new StringSerializer(), new StringSerializer())) {
            for (int i = 0; i < 200; i++) sendToBoth(producer, arguments[1]);
            producer.flush();
            longest.set(0);
            System.out.println("ready");
            while (System.in.available() == 0) sendToBoth(producer, arguments[1]);
        }
        System.out.println(longest.get() / 1e6);
    }
}
