// A Flink job that copies a topic in upper case, exactly once. It runs in this process until it is killed.
//   FlinkCopy BOOTSTRAP NAME CHECKPOINT_FOLDER MODE [CHECKPOINT_TO_RESTORE]
// MODE is "normal", "no-checkpoints" or "no-commits".

import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.functions.MapFunction;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.runtime.state.FunctionInitializationContext;
import org.apache.flink.runtime.state.FunctionSnapshotContext;
import org.apache.flink.streaming.api.checkpoint.CheckpointedFunction;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        String bootstrap = args[0];
        String name = args[1];
        Configuration settings = new Configuration();
        settings.setString("execution.checkpointing.dir", "file://" + args[2]);
        settings.setString("execution.checkpointing.interval", args[3].equals("no-checkpoints") ? "24 d" : "500 ms");
        settings.setString("execution.checkpointing.externalized-checkpoint-retention", "RETAIN_ON_CANCELLATION");
        if (args.length > 4) {
            settings.setString("execution.state-recovery.path", "file://" + args[4]);
        }
        for (String key : new String[] {"rest.bind-address", "jobmanager.bind-host", "taskmanager.bind-host",
            "rest.address", "jobmanager.rpc.address", "taskmanager.host"}) {
            settings.setString(key, "127.0.0.1");
        }
        StreamExecutionEnvironment job = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
        KafkaSource<String> source = KafkaSource.<String>builder()
            .setBootstrapServers(bootstrap)
            .setTopics(name + "-in")
            .setGroupId(name)
            .setStartingOffsets(OffsetsInitializer.earliest())
            .setValueOnlyDeserializer(new SimpleStringSchema())
            .build();
        KafkaSink<String> sink = KafkaSink.<String>builder()
            .setBootstrapServers(bootstrap)
            .setRecordSerializer(KafkaRecordSerializationSchema.builder()
                .setTopic(name + "-out")
                .setValueSerializationSchema(new SimpleStringSchema())
                .build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix(name)
            .setProperty("transaction.timeout.ms", "600000")
            .build();
        job.fromSource(source, WatermarkStrategy.noWatermarks(), "source").uid("source")
            .map(new UpperCase(args[3].equals("no-commits"))).uid("map")
            .sinkTo(sink).uid("sink");
        job.execute(name);
    }

    // With `stalls`, the task blocks right after the first checkpoint that covers a record, and prints the checkpoint's
    // id. That checkpoint completes, but the task never commits its transaction.
    private static class UpperCase implements MapFunction<String, String>, CheckpointedFunction {
        private static final long serialVersionUID = 1;
        private final boolean stalls;
        private boolean hasRecords;
        private long checkpoint = -1;

        UpperCase(boolean stalls) {
            this.stalls = stalls;
        }

        @Override
        public String map(String value) throws InterruptedException {
            if (stalls) {
                if (checkpoint >= 0) {
                    System.out.println(checkpoint);
                }
                // The short pause lets a checkpoint begin before the input is used up.
                Thread.sleep(checkpoint >= 0 ? Long.MAX_VALUE : 500);
            }
            hasRecords = true;
            return value.toUpperCase();
        }

        @Override
        public void snapshotState(FunctionSnapshotContext context) {
            checkpoint = hasRecords ? context.getCheckpointId() : -1;
        }

        @Override
        public void initializeState(FunctionInitializationContext context) {}
    }
}
