// One producer sends keyed records at a fixed rate, and a group of 4 consumers reads them. The clients have
// their default settings, so a batch holds the few records that its partition gets within linger.ms.
//
// usage: KeyedLoad bootstrap topic records-per-s warm-up-s seconds subscribe|assign [value-bytes interval-s]
// Values have 100 bytes by default. With an interval, the last report adds latency percentiles for the whole load and
// for each interval. They start at a record's scheduled time, so a blocked producer cannot hide a stall.
// With "assign", the consumers take the ranges that a group would give them, because raw_broker cannot rebalance.
// It prints one JSON object after the warm-up and one after the load, and waits for a line of input after each.
import java.nio.ByteBuffer;
import java.time.Duration;
import java.util.Arrays;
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
    // The index is the record's key. Updating `consumed` makes the elements visible to the main thread.
    private static int[] scheduledLatencyUs;
    private static int valueBytes;

    public static void main(String[] arguments) throws Exception {
        Thread.setDefaultUncaughtExceptionHandler((thread, problem) -> fail(problem));
        String bootstrap = arguments[0];
        String topic = arguments[1];
        long perSecond = Long.parseLong(arguments[2]);
        int warmUp = Integer.parseInt(arguments[3]);
        int seconds = Integer.parseInt(arguments[4]);
        valueBytes = arguments.length > 6 ? Integer.parseInt(arguments[6]) : 100;
        int interval = arguments.length > 7 ? Integer.parseInt(arguments[7]) : 0;
        scheduledLatencyUs = new int[Math.toIntExact(perSecond * Math.max(warmUp, seconds))];
        var producer = new KafkaProducer<>(Map.<String, Object>of("bootstrap.servers", bootstrap),
            new ByteArraySerializer(), new ByteArraySerializer());
        int share = producer.partitionsFor(topic).size() / CONSUMERS;
        IntStream.range(0, CONSUMERS).forEach(member ->
            new Thread(() -> consume(bootstrap, topic, member, share, arguments[5].equals("assign"))).start());
        await(() -> IntStream.range(0, CONSUMERS).allMatch(member -> assigned.get(member) == share), "the assignment");
        System.out.println("{" + produce(producer, topic, perSecond, perSecond * warmUp) + "}");
        System.in.read();
        String totals = produce(producer, topic, perSecond, perSecond * seconds);
        System.out.println("{" + totals + (interval > 0 ? timeline((int) perSecond, seconds, interval) : "") + "}");
        System.in.read();
        Runtime.getRuntime().halt(0);
    }

    private static String produce(KafkaProducer<byte[], byte[]> producer, String topic, long perSecond, long records) {
        long requestsBefore = requests(producer);
        long began = System.nanoTime();
        for (long sent = 0; sent < records; sent++) {
            long scheduled = began + sent * SECOND / perSecond;
            while (System.nanoTime() < scheduled) LockSupport.parkNanos(1_000_000);
            byte[] key = ByteBuffer.allocate(8).putLong(sent).array();
            byte[] value = ByteBuffer.allocate(valueBytes).putLong(System.nanoTime()).putLong(scheduled).array();
            producer.send(new ProducerRecord<>(topic, key, value), (metadata, problem) -> {
                if (problem != null) fail(problem);
            });
        }
        producer.flush();
        await(() -> consumed.get() >= records, "the records");
        return String.format("\"records\": %d, \"requests\": %d, \"wall_ns\": %d, \"latency_ns\": %d",
            consumed.getAndSet(0), requests(producer) - requestsBefore, System.nanoTime() - began,
            latencyNs.getAndSet(0) / records);
    }

    private static String timeline(int perSecond, int seconds, int interval) {
        var intervals = IntStream.iterate(interval, end -> end <= seconds, end -> end + interval)
            .mapToObj(end -> "[" + end + ", " + percentiles((end - interval) * perSecond, end * perSecond) + "]");
        return ", \"latency_us\": " + percentiles(0, seconds * perSecond) + ", \"timeline_us\": " + intervals.toList();
    }

    private static String percentiles(int from, int to) {
        int[] sorted = Arrays.copyOfRange(scheduledLatencyUs, from, to);
        Arrays.sort(sorted);
        int last = sorted.length - 1;
        return String.format("{\"p50\": %d, \"p99\": %d, \"p99.9\": %d}",
            sorted[last - sorted.length / 2], sorted[last - sorted.length / 100], sorted[last - sorted.length / 1000]);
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
            for (var record : records) {
                var times = ByteBuffer.wrap(record.value());
                latencyNs.addAndGet(now - times.getLong());
                int key = (int) ByteBuffer.wrap(record.key()).getLong();
                scheduledLatencyUs[key] = Math.toIntExact((now - times.getLong()) / 1000);
            }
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
