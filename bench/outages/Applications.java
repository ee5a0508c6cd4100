// SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import java.util.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** The applications of applications.py with Kafka's Java client. */
public class Applications {
    static final Duration WAIT = Duration.ofSeconds(1);
    static String servers, topic, output;

    public static void main(String[] words) {
        servers = words[0];
        topic = words[2];
        output = words[3];
        var member = new KafkaConsumer<String, String>(settings("group.id", topic + "-group"));
        member.subscribe(List.of(topic));
        repeat(() -> report("group", member.poll(WAIT)));
        var worker = new KafkaShareConsumer<String, String>(settings("group.id", topic + "-queue"));
        worker.subscribe(List.of(topic));
        repeat(() -> report("queue", worker.poll(WAIT)));
        startTransactions(topic + "-transactions");
        var producer = new KafkaProducer<String, String>(settings());
        new Scanner(System.in).forEachRemaining(number -> producer.send(
            new ProducerRecord<>(topic, Integer.parseInt(number) % 3, null, number),
            (at, error) -> System.out.println((error == null ? "producer " : "refused ") + number)));
        System.exit(0);
    }

    /** The arguments are names and values in turn. */
    static Properties settings(String... pairs) {
        var settings = new Properties();
        settings.put("bootstrap.servers", servers);
        for (String part : List.of("key", "value")) {
            settings.put(part + ".serializer", StringSerializer.class);
            settings.put(part + ".deserializer", StringDeserializer.class);
        }
        for (int i = 0; i < pairs.length; i += 2) {
            settings.put(pairs[i], pairs[i + 1]);
        }
        return settings;
    }

    static void report(String kind, Iterable<ConsumerRecord<String, String>> records) {
        records.forEach(record -> System.out.println(kind + " " + record.value()));
    }

    static void repeat(Runnable step) {
        new Thread(() -> {
            while (true) {
                try {
                    step.run();
                } catch (KafkaException error) {
                    System.err.println(error);
                }
            }
        }).start();
    }

    /** After a failure, a new producer fences the old one and repeats its records. */
    static void startTransactions(String name) {
        var consumer = new KafkaConsumer<String, String>(
            settings("group.id", name, "enable.auto.commit", "false"));
        var records = new ArrayList<ConsumerRecord<String, String>>();
        var offsets = new HashMap<TopicPartition, OffsetAndMetadata>();
        consumer.subscribe(List.of(topic));
        repeat(() -> {
            try (var copier = new KafkaProducer<String, String>(settings("transactional.id", name))) {
                copier.initTransactions();
                while (true) {
                    var polled = consumer.poll(WAIT);
                    polled.forEach(records::add);
                    offsets.putAll(polled.nextOffsets());
                    if (records.isEmpty()) {
                        continue;
                    }
                    copier.beginTransaction();
                    records.forEach(record -> copier.send(
                        new ProducerRecord<>(output, record.partition(), null, record.value())));
                    copier.sendOffsetsToTransaction(offsets, consumer.groupMetadata());
                    copier.commitTransaction();
                    report("transactions", records);
                    records.clear();
                }
            }
        });
    }
}
