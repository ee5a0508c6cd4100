// SPDX-License-Identifier: Apache-2.0
// usage: WithModule IMAGE MODE...; see tests/further/testcontainers_test.py.
import java.util.Map;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.serialization.StringSerializer;
import org.testcontainers.DockerClientFactory;
import org.testcontainers.kafka.ConfluentKafkaContainer;
import org.testcontainers.kafka.KafkaContainer;
import org.testcontainers.utility.DockerImageName;

public class WithModule {
    @SuppressWarnings("deprecation")
    static String start(String mode, DockerImageName image) {
        if (mode.equals("apache")) {
            var kafka = new KafkaContainer(image.asCompatibleSubstituteFor("apache/kafka"));
            kafka.start();
            return kafka.getBootstrapServers();
        }
        image = image.asCompatibleSubstituteFor("confluentinc/cp-kafka");
        if (mode.equals("confluent")) {
            var kafka = new ConfluentKafkaContainer(image);
            kafka.start();
            return kafka.getBootstrapServers();
        }
        var kafka = new org.testcontainers.containers.KafkaContainer(image);
        (mode.equals("kraft") ? kafka.withKraft() : kafka).start();
        return kafka.getBootstrapServers();
    }

    public static void main(String[] arguments) throws Exception {
        DockerClientFactory.instance().client();
        for (int i = 1; i < arguments.length; i++) {
            long began = System.nanoTime();
            String address = start(arguments[i], DockerImageName.parse(arguments[0]));
            try (var producer = new KafkaProducer<>(Map.of("bootstrap.servers", address),
                    new StringSerializer(), new StringSerializer())) {
                long offset = producer.send(new ProducerRecord<>("first", "x")).get().offset();
                System.out.println(arguments[i] + " " + offset + " "
                    + (System.nanoTime() - began) / 1000000);
            }
        }
        System.exit(0);
    }
}
