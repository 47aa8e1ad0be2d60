import java.time.Duration;
import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Map;
import org.apache.kafka.clients.consumer.ConsumerRebalanceListener;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.errors.WakeupException;
import org.apache.kafka.common.serialization.ByteArrayDeserializer;

/**
 * Apache Kafka's consumers with their defaults, a thread each, in one group that reads a quiet topic. In each round one
 * is closed, a second after the group was stable: "leaves" is printed before, "stable" when all others have their
 * partitions in one new generation. Then another joins. Arguments: bootstrap, topic and group, members, rounds.
 */
public final class GroupOfConsumers {
    private static final class Member extends Thread implements ConsumerRebalanceListener {
        final KafkaConsumer<byte[], byte[]> consumer;
        volatile int generation = -1;

        Member(String bootstrap, String name) {
            consumer = new KafkaConsumer<>(
                Map.of("bootstrap.servers", bootstrap, "group.id", name, "group.protocol", "classic"),
                new ByteArrayDeserializer(), new ByteArrayDeserializer());
            consumer.subscribe(List.of(name), this);
            setDaemon(true);
            start();
        }

        @Override
        public void run() {
            try (consumer) {
                while (true) consumer.poll(Duration.ofSeconds(60));
            } catch (WakeupException leaves) {
                generation = -1;
            }
        }

        @Override
        public void onPartitionsRevoked(Collection<TopicPartition> partitions) {
            generation = -1;
        }

        @Override
        public void onPartitionsAssigned(Collection<TopicPartition> partitions) {
            generation = consumer.groupMetadata().generationId();
        }
    }

    /** The generation that all have, when it is a later one. */
    private static int awaitStable(List<Member> members, int before) throws InterruptedException {
        long end = System.nanoTime() + Duration.ofSeconds(120).toNanos();
        while (System.nanoTime() < end) {
            int first = members.get(0).generation;
            if (first > before && members.stream().allMatch(member -> member.generation == first)) return first;
            Thread.sleep(1);
        }
        throw new IllegalStateException("the group does not become stable");
    }

    public static void main(String[] args) throws Exception {
        List<Member> members = new ArrayList<>();
        int generation = -1;
        for (int round = 0; round < Integer.parseInt(args[3]); round++) {
            while (members.size() < Integer.parseInt(args[2])) members.add(new Member(args[0], args[1]));
            generation = awaitStable(members, generation);
            Thread.sleep(1000);
            System.out.println("leaves");
            members.remove(members.size() - 1).consumer.wakeup();
            generation = awaitStable(members, generation);
            System.out.println("stable");
        }
    }
}
