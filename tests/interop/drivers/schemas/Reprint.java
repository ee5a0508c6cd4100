// SPDX-License-Identifier: Apache-2.0
import static java.nio.charset.StandardCharsets.UTF_8;

import com.squareup.wire.schema.Location;
import com.squareup.wire.schema.internal.parser.ProtoParser;
import java.util.Base64;
import java.util.Scanner;
import org.apache.avro.Schema;

/**
 * Reprint KIND: parses each line, a schema in base64, and prints it again in base64, or "-" if the
 * library refuses it. Confluent's Java client parses and prints Protobuf with Wire.
 */
public class Reprint {
    public static void main(String[] arguments) {
        for (var lines = new Scanner(System.in); lines.hasNextLine();) {
            String text = new String(Base64.getDecoder().decode(lines.nextLine()), UTF_8);
            try {
                text = arguments[0].equals("AVRO") ? new Schema.Parser().parse(text).toString()
                    : ProtoParser.Companion.parse(Location.get(""), text).toSchema();
                System.out.println(Base64.getEncoder().encodeToString(text.getBytes(UTF_8)));
            } catch (RuntimeException refusal) {
                System.out.println("-");
            }
        }
    }
}
