import com.fasterxml.jackson.core.JsonFactory;
import com.fasterxml.jackson.core.JsonParser;
import com.fasterxml.jackson.core.JsonToken;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Path;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Materialized;
import org.apache.kafka.streams.kstream.Produced;

/**
 * The aggregate of tests/bench/ledger_topic.py in Kafka Streams: the sum of the JSON field "cents"
 * for each key. The store is Streams' default, RocksDB behind a cache. So each commit writes one
 * record for each changed key, to the changelog and to the output.
 *
 *     java StreamsSums FILE INPUT OUTPUT
 *
 * FILE and the exit code are as in StreamsRelay.
 */
public final class StreamsSums {
    private static final JsonFactory JSON = new JsonFactory();

    private StreamsSums() {
    }

    /** 0 without the field. Builds no tree, and reads no further than it must. */
    private static long cents(byte[] value) {
        try (JsonParser parser = JSON.createParser(value)) {
            parser.nextToken();
            while (parser.nextToken() == JsonToken.FIELD_NAME) {
                if (parser.currentName().equals("cents")) {
                    return parser.nextLongValue(0);
                }
                parser.nextToken();
                parser.skipChildren();
            }
            return 0;
        } catch (IOException trouble) {
            throw new UncheckedIOException(trouble);
        }
    }

    public static void main(String[] arguments) throws Exception {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(arguments[1], Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
            .groupByKey()
            .aggregate(() -> 0L, (key, value, sum) -> sum + cents(value),
                Materialized.with(Serdes.ByteArray(), Serdes.Long()))
            .toStream()
            .mapValues(sum -> Long.toString(sum))
            .to(arguments[2], Produced.with(Serdes.ByteArray(), Serdes.String()));
        StreamsRelay.run(builder, Path.of(arguments[0]));
    }
}
