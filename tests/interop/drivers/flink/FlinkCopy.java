// SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import org.apache.flink.api.common.eventtime.WatermarkStrategy;
import org.apache.flink.api.common.serialization.SimpleStringSchema;
import org.apache.flink.configuration.Configuration;
import org.apache.flink.configuration.RestartStrategyOptions;
import org.apache.flink.connector.base.DeliveryGuarantee;
import org.apache.flink.connector.kafka.sink.KafkaRecordSerializationSchema;
import org.apache.flink.connector.kafka.sink.KafkaSink;
import org.apache.flink.connector.kafka.sink.TransactionNamingStrategy;
import org.apache.flink.connector.kafka.source.KafkaSource;
import org.apache.flink.streaming.api.environment.StreamExecutionEnvironment;

/**
 * FlinkCopy ADDRESS NAMING: copies "in" to "out" exactly once, with that naming strategy for its
 * transactions. The job fails the first time that it reads the value "fail", and restarts from its
 * checkpoint.
 */
public class FlinkCopy {
    static volatile boolean hasFailed;

    static String failOnce(String value) {
        if (value.equals("fail") && !hasFailed) {
            hasFailed = true;
            System.out.println("failed");
            throw new IllegalStateException("the planned failure");
        }
        return value;
    }

    public static void main(String[] arguments) throws Exception {
        var settings = new Configuration()
            .set(RestartStrategyOptions.RESTART_STRATEGY, "fixed-delay")
            .set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_ATTEMPTS, 1)
            .set(RestartStrategyOptions.RESTART_STRATEGY_FIXED_DELAY_DELAY, Duration.ZERO);
        var flink = StreamExecutionEnvironment.createLocalEnvironment(2, settings);
        flink.enableCheckpointing(1000);
        var source = KafkaSource.<String>builder()
            .setBootstrapServers(arguments[0]).setTopics("in").setGroupId("copy")
            .setValueOnlyDeserializer(new SimpleStringSchema()).build();
        var sink = KafkaSink.<String>builder()
            .setBootstrapServers(arguments[0])
            .setRecordSerializer(KafkaRecordSerializationSchema.builder().setTopic("out")
                .setValueSerializationSchema(new SimpleStringSchema()).build())
            .setDeliveryGuarantee(DeliveryGuarantee.EXACTLY_ONCE)
            .setTransactionalIdPrefix("copy")
            .setTransactionNamingStrategy(TransactionNamingStrategy.valueOf(arguments[1]))
            .build();
        flink.fromSource(source, WatermarkStrategy.noWatermarks(), "in")
            .map(FlinkCopy::failOnce).sinkTo(sink);
        flink.execute();
    }
}
