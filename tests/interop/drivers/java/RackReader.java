// SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;
import org.apache.kafka.common.serialization.StringDeserializer;

/**
 * RackReader ADDRESS RACK COUNT: reads COUNT records of the topic "t", and prints "VALUE REPLICA" for
 * each. REPLICA is the follower that the consumer fetches from, or -1 for the leader.
 */
public class RackReader {
    public static void main(String[] arguments) {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "client.rack", arguments[1],
                "auto.offset.reset", "earliest");
        var text = new StringDeserializer();
        try (var consumer = new KafkaConsumer<>(settings, text, text)) {
            consumer.assign(List.of(new TopicPartition("t", 0)));
            for (int left = Integer.parseInt(arguments[2]); left > 0;) {
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    var replica = consumer.metrics().values().stream()
                            .filter(metric -> metric.metricName().name().equals("preferred-read-replica"))
                            .findAny().orElseThrow();
                    System.out.println(record.value() + " " + replica.metricValue());
                    left--;
                }
            }
        }
    }
}
