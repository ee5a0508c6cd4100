// SPDX-License-Identifier: Apache-2.0
// Writes two records, and reads them as a consumer group, over HTTP.
// Do not parse responses into a `Map`. Gson would turn every number into a double, and the broker
// rejects a commit whose offset is written as `2.0`.
import com.google.gson.*;
import java.net.http.*;

final String SERVER = System.getenv().getOrDefault("ESK_SERVER", "http://127.0.0.1:9000");
final HttpClient HTTP = HttpClient.newBuilder().version(HttpClient.Version.HTTP_1_1).build();
final Gson JSON = new Gson();

JsonObject call(String path, Map<String, ?> body, int tolerated) throws Exception {
    var request = HttpRequest.newBuilder(URI.create(SERVER + path))
        .header("Authorization", "Bearer " + System.getenv().getOrDefault("ESK_KEY", "none"));
    if (body != null) request.POST(HttpRequest.BodyPublishers.ofString(JSON.toJson(body)));
    var response = HTTP.send(request.build(), HttpResponse.BodyHandlers.ofString());
    if (response.statusCode() >= 300 && response.statusCode() != tolerated)
        throw new IOException(response.statusCode() + ": " + response.body());
    return JSON.fromJson(response.body(), JsonObject.class);
}

void main() throws Exception {
    call("/topics", Map.of("name", "orders"), 409); // 409: the topic exists
    call("/topics/orders/produce", Map.of("records", List.of(
        Map.of("key", "user-1", "value", "checkout"), Map.of("key", "user-2", "value", "café"))), 0);

    var page = call("/groups/billing/consume?topic=orders&partition=0&wait_ms=10000", null, 0);
    for (var element : page.getAsJsonArray("records")) {
        var record = element.getAsJsonObject();
        IO.println(record.get("offset") + " " + JSON.fromJson(record.get("key"), String.class)
            + " " + JSON.fromJson(record.get("value"), String.class));
    }
    call("/groups/billing/commit", Map.of("topic", "orders", "partition", 0, "offset", page.get("next_offset")), 0);
}
