// SPDX-License-Identifier: Apache-2.0
import java.util.Map;
import java.util.concurrent.atomic.AtomicInteger;
import org.apache.kafka.common.serialization.StringDeserializer;
import org.apache.kafka.common.serialization.StringSerializer;
import org.springframework.context.annotation.AnnotationConfigApplicationContext;
import org.springframework.context.annotation.Bean;
import org.springframework.kafka.annotation.EnableKafka;
import org.springframework.kafka.annotation.KafkaListener;
import org.springframework.kafka.annotation.RetryableTopic;
import org.springframework.kafka.config.ConcurrentKafkaListenerContainerFactory;
import org.springframework.kafka.core.DefaultKafkaConsumerFactory;
import org.springframework.kafka.core.DefaultKafkaProducerFactory;
import org.springframework.kafka.core.KafkaTemplate;
import org.springframework.scheduling.concurrent.ThreadPoolTaskScheduler;

/**
 * Flaky ADDRESS: copies "orders" to "done", with two attempts for a record. The first three calls
 * fail, so the first record becomes a dead letter, and needs a retry when it is sent again.
 */
@EnableKafka
public class Flaky {
    static Map<String, Object> settings;
    static KafkaTemplate<String, String> producer;
    final AtomicInteger calls = new AtomicInteger();

    public static void main(String[] arguments) {
        settings = Map.of("bootstrap.servers", arguments[0], "auto.offset.reset", "earliest");
        var text = new StringSerializer();
        producer = new KafkaTemplate<>(new DefaultKafkaProducerFactory<>(settings, text, text));
        new AnnotationConfigApplicationContext(Flaky.class);
    }

    @RetryableTopic(attempts = "2", kafkaTemplate = "producer", autoCreateTopics = "false",
                    autoStartDltHandler = "false")
    @KafkaListener(topics = "orders", groupId = "g", containerFactory = "consumers")
    public void copy(String value) {
        if (calls.incrementAndGet() <= 3) {
            throw new IllegalStateException("not now");
        }
        producer.send("done", value);
    }

    @Bean
    KafkaTemplate<String, String> producer() {
        return producer;
    }

    @Bean
    ConcurrentKafkaListenerContainerFactory<String, String> consumers() {
        var consumers = new ConcurrentKafkaListenerContainerFactory<String, String>();
        var text = new StringDeserializer();
        consumers.setConsumerFactory(new DefaultKafkaConsumerFactory<>(settings, text, text));
        return consumers;
    }

    @Bean
    ThreadPoolTaskScheduler scheduler() {
        return new ThreadPoolTaskScheduler();
    }
}
