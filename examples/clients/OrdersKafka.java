// SPDX-License-Identifier: Apache-2.0
// Writes two records, and reads them as a consumer group, with a Kafka client.
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.clients.producer.*;
import org.apache.kafka.common.serialization.*;

void main() throws Exception {
    var config = new Properties();
    config.put("bootstrap.servers", "localhost:9092");
    try (var producer = new KafkaProducer<>(config, new StringSerializer(), new StringSerializer())) {
        producer.send(new ProducerRecord<>("orders", "user-1", "checkout")).get();
        producer.send(new ProducerRecord<>("orders", "user-2", "café")).get();
    }

    config.put("group.id", "billing");
    config.put("auto.offset.reset", "earliest");
    config.put("enable.auto.commit", "false");
    try (var consumer = new KafkaConsumer<>(config, new StringDeserializer(), new StringDeserializer())) {
        consumer.subscribe(List.of("orders"));
        for (var record : consumer.poll(Duration.ofSeconds(30)))
            IO.println(record.offset() + " " + record.key() + " " + record.value());
        consumer.commitSync();
    }
}
