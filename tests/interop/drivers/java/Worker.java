// SPDX-License-Identifier: Apache-2.0
// Worker ADDRESS: a share consumer of "jobs" in the group "workers". A record's value says what to do
// with it; once that is committed it prints "VALUE DELIVERY_COUNT". It ends after the record "end".
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.common.serialization.StringDeserializer;

public class Worker {
    public static void main(String[] arguments) {
        Map<String, Object> settings = Map.of("bootstrap.servers", arguments[0], "group.id", "workers",
                "client.id", "worker", "share.acknowledgement.mode", "explicit");
        var renewed = new HashSet<String>();
        var text = new StringDeserializer();
        try (var consumer = new KafkaShareConsumer<>(settings, text, text)) {
            consumer.subscribe(List.of("jobs"));
            for (boolean ends = false; !ends;) {
                var lines = new ArrayList<String>();
                for (var record : consumer.poll(Duration.ofMillis(200))) {
                    String value = record.value();
                    consumer.acknowledge(record, value.equals("release") ? AcknowledgeType.RELEASE
                            : value.equals("reject") ? AcknowledgeType.REJECT
                            : value.equals("renew") && renewed.add(value) ? AcknowledgeType.RENEW
                            : AcknowledgeType.ACCEPT);
                    lines.add(value + " " + record.deliveryCount().get());
                    ends |= value.equals("end");
                }
                consumer.commitSync().values().forEach(error -> error.ifPresent(System.out::println));
                lines.forEach(System.out::println);
            }
        }
    }
}
