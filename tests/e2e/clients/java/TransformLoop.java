// The consume-transform-produce loop that cases/coordinator/exactly_once.py describes, with the Java client.
//   TransformLoop BOOTSTRAP PROTOCOL NAME

import java.io.BufferedReader;
import java.io.IOException;
import java.io.InputStreamReader;
import java.time.Duration;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRecord;
import org.apache.kafka.clients.consumer.ConsumerRecords;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.KafkaException;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;

public class TransformLoop {
    private static final BufferedReader DECISIONS = new BufferedReader(new InputStreamReader(System.in));

    public static void main(String[] args) throws IOException {
        String name = args[2];
        KafkaProducer<String, String> producer = new KafkaProducer<>(
            Map.of("bootstrap.servers", args[0], "transactional.id", name, "transaction.timeout.ms", 600_000,
                "reconnect.backoff.max.ms", 200, "max.block.ms", 120_000),
            new StringSerializer(), new StringSerializer());
        producer.initTransactions();
        Map<String, Object> settings = new HashMap<>(
            Map.of("bootstrap.servers", args[0], "group.protocol", args[1], "group.id", name,
                "enable.auto.commit", false, "auto.offset.reset", "earliest", "isolation.level", "read_committed",
                "max.poll.records", 5, "fetch.max.wait.ms", 100, "reconnect.backoff.max.ms", 200));
        if (args[1].equals("classic")) {
            settings.putAll(Map.of("session.timeout.ms", 3000, "heartbeat.interval.ms", 200));
        }
        KafkaConsumer<String, String> consumer =
            new KafkaConsumer<>(settings, new StringDeserializer(), new StringDeserializer());
        consumer.subscribe(List.of(name + "-in"));
        while (true) {
            ConsumerRecords<String, String> records = consumer.poll(Duration.ofSeconds(1));
            if (!records.isEmpty() && !transact(consumer, producer, records, name + "-out")) {
                consumer.committed(consumer.assignment())
                    .forEach((partition, offset) -> consumer.seek(partition, offset == null ? 0 : offset.offset()));
            }
        }
    }

    // Returns whether the transaction was committed. After a fatal error, abortTransaction() throws too.
    private static boolean transact(KafkaConsumer<String, String> consumer, KafkaProducer<String, String> producer,
            ConsumerRecords<String, String> records, String output) throws IOException {
        producer.beginTransaction();
        try {
            for (ConsumerRecord<String, String> record : records) {
                producer.send(new ProducerRecord<>(output, record.partition(), null, record.value().toUpperCase()));
            }
            producer.flush();
            producer.sendOffsetsToTransaction(records.nextOffsets(), consumer.groupMetadata());
            System.out.println("open");
            if (DECISIONS.readLine().equals("commit")) {
                producer.commitTransaction();
                return true;
            }
        } catch (KafkaException failure) {
            failure.printStackTrace();
        }
        producer.abortTransaction();
        return false;
    }
}
