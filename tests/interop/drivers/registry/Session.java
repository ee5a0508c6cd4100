// SPDX-License-Identifier: Apache-2.0
// Usage: Session URL lenient|strict
// Makes the calls of a serializer, a deserializer and a build tool with Confluent's client 6.2.2,
// and prints the results. With `strict`, the client disregards its @JsonIgnoreProperties, and so
// fails on unknown fields, as the releases without those annotations do.
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.avro.AvroSchema;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.CachedSchemaRegistryClient;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.client.rest.exceptions.RestClientException;
import org.apache.flink.avro.registry.confluent.shaded.io.confluent.kafka.schemaregistry.utils.JacksonMapper;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.annotation.JsonIgnoreProperties;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.cfg.MapperConfig;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.introspect.Annotated;
import org.apache.flink.avro.shaded.com.fasterxml.jackson.databind.introspect.JacksonAnnotationIntrospector;

public class Session {
    public static void main(String[] arguments) throws Exception {
        if (arguments[1].equals("strict")) {
            JacksonMapper.INSTANCE.setAnnotationIntrospector(new JacksonAnnotationIntrospector() {
                @Override
                public JsonIgnoreProperties.Value findPropertyIgnoralByName(MapperConfig<?> config,
                                                                            Annotated annotated) {
                    return JsonIgnoreProperties.Value.empty();
                }
            });
        }
        var writer = new CachedSchemaRegistryClient(arguments[0], 10);
        var reader = new CachedSchemaRegistryClient(arguments[0], 10);
        var schema = new AvroSchema("\"int\"");
        var other = new AvroSchema("\"string\"");
        int id = writer.register("s", schema);
        print(id, reader.getSchemaById(id), reader.getId("s", schema),
              reader.getVersion("s", schema), reader.getLatestSchemaMetadata("s").getSchema(),
              reader.getAllSubjects(), reader.getAllVersions("s"),
              reader.getAllVersionsById(id).iterator().next().getSubject(),
              reader.testCompatibility("s", other), reader.getCompatibility(null),
              writer.updateCompatibility("s", "FULL"), reader.getMode());
        try {
            writer.register("s", other);
        } catch (RestClientException error) {
            print(error.getErrorCode());
        }
        print(writer.deleteSubject("s"));
        try {
            reader.getLatestSchemaMetadata("s");
        } catch (RestClientException error) {
            print(error.getErrorCode());
        }
    }

    static void print(Object... results) {
        for (Object result : results) {
            System.out.println(result);
        }
    }
}
