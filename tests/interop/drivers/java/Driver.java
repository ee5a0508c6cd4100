// SPDX-License-Identifier: Apache-2.0
import static java.nio.charset.StandardCharsets.UTF_8;

import java.time.Duration;
import java.util.*;
import java.util.concurrent.Future;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

/** The driver for Kafka's own clients; ../../clients.py has the command line. */
public class Driver {
    public static void main(String[] words) throws Exception {
        Map<String, Object> options = new HashMap<>(Map.of("bootstrap.servers", words[0]));
        if (words.length > 4) {
            String module = words[5].equals("PLAIN") ? "plain.Plain" : "scram.Scram";
            options.putAll(Map.of(
                "security.protocol", "SASL_SSL", "ssl.truststore.type", "PEM",
                "ssl.truststore.location", words[4], "sasl.mechanism", words[5],
                "sasl.jaas.config", "org.apache.kafka.common.security." + module + "LoginModule"
                    + " required username='" + words[6] + "' password='" + words[7] + "';"));
        }
        if (words[1].equals("produce")) {
            produce(options, words[2], words[3]);
        } else if (words[1].equals("trickle")) {
            trickle(options, words[2], Long.parseLong(words[3]));
        } else {
            options.putAll(words[1].equals("serve") ? Map.of("group.protocol", "consumer")
                : Map.of("session.timeout.ms", 3000, "heartbeat.interval.ms", 300));
            consume(options, words[2], words[3]);
        }
    }

    static void produce(Map<String, Object> options, String topic, String codec) throws Exception {
        options.putAll(Map.of("enable.idempotence", true, "compression.type", codec));
        var text = new StringSerializer();
        try (var producer = new KafkaProducer<>(options, text, text)) {
            List<Future<RecordMetadata>> sent = new ArrayList<>();
            for (var input = new Scanner(System.in, UTF_8); input.hasNext();) {
                var record = new ProducerRecord<>(topic, input.next(), input.next());
                record.headers().add("codec", codec.getBytes(UTF_8));
                sent.add(producer.send(record));
            }
            for (var future : sent) {
                future.get();
            }
        }
    }

    static void trickle(Map<String, Object> options, String topic, long intervalMs)
            throws Exception {
        var text = new StringSerializer();
        var producer = new KafkaProducer<>(options, text, text);
        for (long next = 0;; next++) {
            String number = Long.toString(next);
            producer.send(new ProducerRecord<>(topic, number, number), (where, error) ->
                System.out.println(number + " " + (error == null ? "sent" : error)));
            Thread.sleep(intervalMs);
        }
    }

    static void consume(Map<String, Object> options, String topic, String group) {
        options.putAll(Map.of(
            "group.id", group, "auto.offset.reset", "earliest", "auto.commit.interval.ms", 200));
        var text = new StringDeserializer();
        var consumer = new KafkaConsumer<>(options, text, text);
        consumer.subscribe(List.of(topic));
        while (true) {
            for (var record : consumer.poll(Duration.ofSeconds(1))) {
                var header = record.headers().iterator().next();
                System.out.println(String.format("%d %d %d %s %s %s=%s", record.partition(),
                    record.offset(), record.timestamp(), record.key(), record.value(),
                    header.key(), new String(header.value(), UTF_8)));
            }
        }
    }
}
