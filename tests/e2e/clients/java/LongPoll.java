// A consumer without a group, for tests of what its Fetch requests wait for: prints "ready" when it is about to poll,
// then how many records came first and after how many milliseconds, and closes. Without records, it polls until
// limit_ms has passed and a byte is available on standard input.
//
// arguments: bootstrap topic offset fetch.min.bytes fetch.max.wait.ms limit_ms

import java.io.IOException;
import java.time.Duration;
import java.util.List;
import java.util.Properties;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

public class LongPoll {
    public static void main(String[] args) throws IOException {
        Properties settings = new Properties();
        settings.put(ConsumerConfig.BOOTSTRAP_SERVERS_CONFIG, args[0]);
        settings.put(ConsumerConfig.CLIENT_ID_CONFIG, "long-poll");
        settings.put(ConsumerConfig.FETCH_MIN_BYTES_CONFIG, args[3]);
        settings.put(ConsumerConfig.FETCH_MAX_WAIT_MS_CONFIG, args[4]);
        settings.put(ConsumerConfig.KEY_DESERIALIZER_CLASS_CONFIG, ByteArrayDeserializer.class);
        settings.put(ConsumerConfig.VALUE_DESERIALIZER_CLASS_CONFIG, ByteArrayDeserializer.class);
        TopicPartition partition = new TopicPartition(args[1], 0);
        try (KafkaConsumer<byte[], byte[]> consumer = new KafkaConsumer<>(settings)) {
            consumer.assign(List.of(partition));
            consumer.seek(partition, Long.parseLong(args[2]));
            consumer.partitionsFor(args[1]);  // the metadata are no part of the time
            System.out.println("ready");
            System.out.flush();
            long start = System.nanoTime();
            long end = start + Long.parseLong(args[5]) * 1_000_000;
            int got = 0;
            while (got == 0 && (System.nanoTime() < end || System.in.available() == 0)) {
                got = consumer.poll(Duration.ofMillis(200)).count();
            }
            System.out.println(got + " " + (System.nanoTime() - start) / 1_000_000);
            System.out.flush();
        }
    }
}
