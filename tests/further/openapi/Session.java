// SPDX-License-Identifier: Apache-2.0
import java.util.Arrays;
import java.util.Map;
import org.openapitools.client.ApiClient;
import org.openapitools.client.api.GroupsApi;
import org.openapitools.client.api.RecordsApi;
import org.openapitools.client.model.*;

/** Runs a job through a queue with the generated client. */
public class Session {
    public static void main(String[] arguments) throws Exception {
        var client = new ApiClient();
        client.updateBaseUri(arguments[0]);
        var groups = new GroupsApi(client);
        var records = new RecordsApi(client);

        groups.queueCreate("workers", new QueueCreateRequest().topic("jobs"));
        var record = new NewRecord().value(Map.of("total", 20))
            .putHeadersItem("one", "a").putHeadersItem("many", Arrays.asList("b", null));
        records.produce("jobs", new ProduceRequest().addRecordsItem(record)
            .encoding(ProduceRequest.EncodingEnum.JSON), null, null);
        var read = records.consume("jobs", 0, null, null, null, null, ReadEncoding.JSON, null, null,
            null, 0L, null).getRecords().get(0);

        var take = new TakeRequest().topic("jobs");
        var taken = groups.take("workers", take);
        var acked = groups.ack("workers", new AckRequest().lease(taken.getLease()));
        var empty = groups.take("workers", take);

        System.out.println(client.getObjectMapper().writeValueAsString(Arrays.asList(
            read.getValue(), read.getHeaders(), acked.getAcknowledged(), empty.getLease())));
    }
}
