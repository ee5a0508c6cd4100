// SPDX-License-Identifier: Apache-2.0
import java.util.List;
import java.util.Properties;
import java.util.concurrent.locks.LockSupport;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;

/**
 * WordCount ADDRESS STATE_FOLDER WORD: counts the words of "lines" into "counts", exactly once. At
 * WORD it stands still within its transaction, and waits to be killed.
 */
public class WordCount {
    public static void main(String[] arguments) {
        Properties settings = new Properties();
        settings.put("bootstrap.servers", arguments[0]);
        settings.put("state.dir", arguments[1]);
        settings.put("application.id", "word-count");
        settings.put("processing.guarantee", "exactly_once_v2");
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        settings.put("statestore.cache.max.bytes", 0); // every count is written
        settings.put("group.instance.id", "only"); // a successor need not wait for the session
        settings.put("producer.transaction.timeout.ms", 60000);

        StreamsBuilder builder = new StreamsBuilder();
        var counts = builder.<String, String>stream("lines")
                .flatMapValues(line -> List.of(line.split(" ")))
                .groupBy((key, word) -> word)
                .count()
                .toStream();
        var texts = counts.mapValues(count -> count.toString());
        texts.to("counts");
        texts.foreach((word, count) -> {
            while (word.equals(arguments[2])) {
                LockSupport.park();
            }
        });
        new KafkaStreams(builder.build(), settings).start();
    }
}
