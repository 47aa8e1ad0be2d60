// A Flink job that copies a topic in upper case, exactly once. It runs in this process until it is killed.
//   FlinkCopy BOOTSTRAP NAME CHECKPOINT_FOLDER CHECKPOINT_INTERVAL_MS [CHECKPOINT_TO_RESTORE]

import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.connector.kafka.source.enumerator.initializer.OffsetsInitializer;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

public class FlinkCopy {
    public static void main(String[] args) throws Exception {
        String bootstrap = args[0];
        String name = args[1];
        Configuration settings = new Configuration();
        settings.setString("execution.checkpointing.dir", "file://" + args[2]);
        settings.setString("execution.checkpointing.interval", args[3] + " ms");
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
            .map(String::toUpperCase).uid("map")
            .sinkTo(sink).uid("sink");
        job.execute(name);
    }
}
