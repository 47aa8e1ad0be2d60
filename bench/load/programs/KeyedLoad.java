// One producer sends keyed 100-byte records at a fixed rate, and a group of 4 consumers reads them. The clients have
// their default settings, so a batch holds the few records that its partition gets within linger.ms.
//
// usage: KeyedLoad bootstrap topic records-per-s warm-up-s seconds subscribe|assign
// With "assign", the consumers take the ranges that a group would give them, because raw_broker cannot rebalance.
// It prints one JSON object after the warm-up and one after the load, and waits for a line of input after each.
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicIntegerArray;
import java.util.concurrent.atomic.AtomicLong;
import java.util.concurrent.locks.LockSupport;
import java.util.function.BooleanSupplier;
import java.util.stream.IntStream;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;
import org.apache.kafka.common.serialization.ByteArraySerializer;

public final class KeyedLoad {
    private static final int CONSUMERS = 4;
    private static final long SECOND = 1_000_000_000L;
    private static final AtomicIntegerArray assigned = new AtomicIntegerArray(CONSUMERS);
    private static final AtomicLong consumed = new AtomicLong();
    private static final AtomicLong latencyNs = new AtomicLong();

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, problem) -> fail(problem));
        String bootstrap = arguments[0];
        String topic = arguments[1];
        long perSecond = Long.parseLong(arguments[2]);
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap),
            new ByteArraySerializer(), new ByteArraySerializer());
        int share = producer.partitionsFor(topic).size() / CONSUMERS;
        IntStream.range(0, CONSUMERS).forEach(member ->
            new Thread(() -> consume(bootstrap, topic, member, share, arguments[5].equals("assign"))).start());
        await(() -> IntStream.range(0, CONSUMERS).allMatch(member -> assigned.get(member) == share), "the assignment");
        for (String seconds : List.of(arguments[3], arguments[4])) {
            produce(producer, topic, perSecond, perSecond * Long.parseLong(seconds));
            System.in.read();
        }
        Runtime.getRuntime().halt(0);
    }

    private static void produce(KafkaProducer<byte[], byte[]> producer, String topic, long perSecond, long records) {
        long requestsBefore = requests(producer);
        long began = System.nanoTime();
        for (long sent = 0; sent < records; sent++) {
            while (System.nanoTime() < began + sent * SECOND / perSecond) LockSupport.parkNanos(1_000_000);
            byte[] key = ByteBuffer.allocate(8).putLong(sent).array();
            byte[] value = ByteBuffer.allocate(100).putLong(System.nanoTime()).array();
            producer.send(new ProducerRecord<>(topic, key, value), (metadata, problem) -> {
                if (problem != null) fail(problem);
            });
        }
        producer.flush();
        await(() -> consumed.get() >= records, "the records");
        System.out.printf("{\"records\": %d, \"requests\": %d, \"wall_ns\": %d, \"latency_ns\": %d}%n",
            consumed.getAndSet(0), requests(producer) - requestsBefore, System.nanoTime() - began,
            latencyNs.getAndSet(0) / records);
    }

    private static long requests(KafkaProducer<?, ?> producer) {
        return producer.metrics().entrySet().stream()
            .filter(each -> each.getKey().name().equals("request-total"))
            .filter(each -> each.getKey().group().equals("producer-metrics"))
            .mapToLong(each -> ((Number) each.getValue().metricValue()).longValue()).sum();
    }

    private static void consume(String bootstrap, String topic, int member, int share, boolean assign) {
        var consumer = new KafkaConsumer<>(
            Map.<String, Object>of("bootstrap.servers", bootstrap, "group.id", topic, "auto.offset.reset", "earliest"),
            new ByteArrayDeserializer(), new ByteArrayDeserializer());
        if (assign) {
            consumer.assign(
                IntStream.range(0, share).mapToObj(at -> new TopicPartition(topic, member * share + at)).toList());
        } else {
            consumer.subscribe(List.of(topic));
        }
        while (true) {
            var records = consumer.poll(Duration.ofMillis(100));
            if (records.isEmpty()) assigned.set(member, consumer.assignment().size());
            long now = System.nanoTime();
            for (var record : records) latencyNs.addAndGet(now - ByteBuffer.wrap(record.value()).getLong());
            consumed.addAndGet(records.count());
        }
    }

    private static void await(BooleanSupplier condition, String what) {
        long deadline = System.nanoTime() + 120 * SECOND;
        while (!condition.getAsBoolean()) {
            if (System.nanoTime() > deadline) throw new IllegalStateException("waited 120 s for " + what);
            LockSupport.parkNanos(5_000_000);
        }
    }

    private static void fail(Throwable problem) {
        problem.printStackTrace();
        Runtime.getRuntime().halt(1);
    }
}
