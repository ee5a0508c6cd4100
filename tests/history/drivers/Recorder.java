// SPDX-License-Identifier: Apache-2.0
import java.time.Duration;
import java.util.*;
import java.util.concurrent.*;
import org.apache.kafka.clients.consumer.*;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.*;
import org.apache.kafka.common.serialization.*;

/** Kafka's own clients, with default time-outs. They work like those of recorder.py. */
public class Recorder {
    static final String NAME = "java";
    static final int PARTITIONS = 3;
    static final int[] SIZES = {
        200, 100, 1000, 200, 300, 9000, 200, 50, 500, 200, 100, 2000, 200, 300, 100, 200, 500};
    static final CountDownLatch ending = new CountDownLatch(1);
    static String servers;

    public static void main(String[] words) throws Exception {
        servers = words[0];
        Thread.setDefaultUncaughtExceptionHandler((thread, error) -> {
            error.printStackTrace();
            Runtime.getRuntime().halt(1);
        });
        new Thread(Recorder::produce).start();
        new Thread(Recorder::transact).start();
        new Thread(Recorder::consume).start();
        System.in.read();
        ending.countDown();
        System.in.readAllBytes();
        Runtime.getRuntime().halt(0);
    }

    /** The fields are names and values in turn. */
    static void record(String event, Object... fields) {
        var line = new StringBuilder("{\"client\":\"" + NAME + "\",\"event\":\"" + event + "\"");
        for (int i = 0; i < fields.length; i += 2) {
            String text = fields[i + 1].toString().replaceAll("[\"\\\\\\p{Cntrl}]", " ");
            line.append(",\"" + fields[i] + "\":");
            line.append(fields[i + 1] instanceof Number ? text : "\"" + text + "\"");
        }
        System.out.println(line + "}");
    }

    static boolean goesOn() {
        try {
            return !ending.await(100, TimeUnit.MILLISECONDS);
        } catch (InterruptedException error) {
            throw new IllegalStateException(error);
        }
    }

    static Producer<String, String> producer(String option, Object value) {
        var text = new StringSerializer();
        return new KafkaProducer<>(Map.of("bootstrap.servers", servers, option, value), text, text);
    }

    static void send(Producer<String, String> producer, String topic, int partition, String value) {
        String padded = value + ".".repeat(SIZES[value.chars().sum() % SIZES.length] - value.length());
        producer.send(new ProducerRecord<>(topic, partition, null, padded), (written, error) -> {
            if (error != null) {
                record("error", "text", error);
            } else if (written.hasOffset()) {
                record("ack", "topic", topic, "partition", partition, "value", value, "offset",
                    written.offset());
            }
        });
    }

    static void produce() {
        try (var producer = producer("enable.idempotence", true)) {
            for (int number = 0; goesOn(); number++) {
                String value = NAME + " " + number;
                record("send", "topic", "plain", "partition", number % PARTITIONS, "value", value);
                send(producer, "plain", number % PARTITIONS, value);
            }
        }
        record("finished", "topic", "plain");
    }

    /** Fences the previous producer, and so ends its transaction. */
    static Producer<String, String> startTransactional() {
        while (true) {
            var producer = producer("transactional.id", NAME);
            try {
                producer.initTransactions();
                return producer;
            } catch (KafkaException error) {
                record("error", "text", error);
                producer.close(Duration.ZERO);
            }
        }
    }

    static void transact() {
        var group = consumer(NAME + "-transactions");
        var producer = startTransactional();
        for (int number = 0; goesOn(); number++) {
            try {
                producer.beginTransaction();
                for (int partition = 0; partition < PARTITIONS; partition++) {
                    String value = NAME + " " + number + "/" + partition;
                    record("send", "topic", "transactional", "partition", partition, "value", value,
                        "transaction", number);
                    send(producer, "transactional", partition, value);
                }
                producer.sendOffsetsToTransaction(
                    Map.of(new TopicPartition("plain", 0), new OffsetAndMetadata(number)),
                    group.groupMetadata());
                if (number % 4 == 3) {
                    producer.flush();
                    record("outcome", "transaction", number, "result", "aborted");
                    producer.abortTransaction();
                } else {
                    producer.commitTransaction();
                    record("outcome", "transaction", number, "result", "committed");
                }
            } catch (KafkaException error) {
                record("error", "text", error);
                producer.close(Duration.ZERO);
                producer = startTransactional();
            }
        }
        record("finished", "topic", "transactional");
    }

    static Consumer<String, String> consumer(String group) {
        var text = new StringDeserializer();
        return new KafkaConsumer<>(Map.of(
            "bootstrap.servers", servers, "group.id", group, "auto.offset.reset", "earliest",
            "enable.auto.commit", false, "isolation.level", "read_committed"), text, text);
    }

    static void recordOffsets(String event, Map<TopicPartition, OffsetAndMetadata> offsets) {
        offsets.forEach((place, offset) -> record(event, "topic", place.topic(), "partition",
            place.partition(), "offset", offset == null ? -1 : offset.offset()));
    }

    static void consume() {
        var consumer = consumer(NAME);
        consumer.subscribe(List.of("plain", "transactional"));
        Map<TopicPartition, OffsetAndMetadata> highest = new HashMap<>();
        while (true) {
            try {
                for (var read : consumer.poll(Duration.ofMillis(300))) {
                    record("poll", "topic", read.topic(), "partition", read.partition(), "offset",
                        read.offset(), "value", read.value().replace(".", ""));
                    highest.merge(new TopicPartition(read.topic(), read.partition()),
                        new OffsetAndMetadata(read.offset() + 1),
                        (one, other) -> one.offset() > other.offset() ? one : other);
                }
                consumer.commitSync(highest);
                recordOffsets("commit", highest);
                recordOffsets("committed", consumer.committed(highest.keySet()));
            } catch (KafkaException error) {
                record("error", "text", error);
            }
        }
    }
}
