// SPDX-License-Identifier: Apache-2.0
import java.nio.file.*;
import java.util.Properties;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.*;

/** Tally PROPERTIES_FILE: counts the values of "votes" into "tallies". */
public class Tally {
    public static void main(String[] arguments) throws Exception {
        Properties settings = new Properties();
        settings.load(Files.newBufferedReader(Path.of(arguments[0])));
        settings.put("default.key.serde", Serdes.StringSerde.class);
        settings.put("default.value.serde", Serdes.StringSerde.class);
        StreamsBuilder builder = new StreamsBuilder();
        builder.<String, String>stream("votes").groupBy((key, vote) -> vote).count()
            .toStream().mapValues(count -> count.toString()).to("tallies");
        new KafkaStreams(builder.build(), settings).start();
    }
}
