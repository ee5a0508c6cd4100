// SPDX-License-Identifier: Apache-2.0
import org.apache.spark.sql.SparkSession;
import org.apache.spark.sql.streaming.Trigger;

/** SparkCopy ADDRESS FOLDER: copies to "out" what "in" has got since the folder's checkpoint. */
public class SparkCopy {
    public static void main(String[] arguments) throws Exception {
        var spark = SparkSession.builder().master("local[2]")
            .config("spark.ui.enabled", false).config("spark.driver.host", "127.0.0.1")
            .config("spark.log.level", "WARN").getOrCreate();
        spark.readStream().format("kafka")
            .option("kafka.bootstrap.servers", arguments[0]).option("subscribe", "in")
            .option("startingOffsets", "earliest").option("maxOffsetsPerTrigger", 400).load()
            .select("key", "value")
            .writeStream().format("kafka")
            .option("kafka.bootstrap.servers", arguments[0]).option("topic", "out")
            .option("checkpointLocation", arguments[1])
            .trigger(Trigger.AvailableNow()).start().awaitTermination();
        spark.stop();
    }
}
