import com.fasterxml.jackson.databind.node.ObjectNode;
import java.nio.charset.StandardCharsets;
import java.util.BitSet;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.LongStream;
import org.apache.kafka.clients.admin.OffsetSpec;
import org.apache.kafka.clients.producer.KafkaProducer;
import org.apache.kafka.clients.producer.ProducerRecord;
import org.apache.kafka.common.TopicPartition;

/**
 * JSON orders, numbered from 0 on. Order i goes to partition i modulo their count, as its record
 * i / count. One in a hundred is bad: no JSON, null, without a shop, with cents that are no number,
 * by turns. orders.py says the same in Python.
 */
final class Orders {
    private static final int SHOPS = 997;
    private static final int BAD_EVERY = 100;
    private static final int BAD_AT = 7;

    private Orders() {
    }

    static boolean isBad(long number) {
        return number % BAD_EVERY == BAD_AT;
    }

    static String key(long number) {
        return "customer-" + number % 9973;
    }

    static String value(long number) {
        return value(number, isBad(number));
    }

    private static String value(long number, boolean bad) {
        String id = String.format("{\"id\":\"o-%010d\"", number);
        String shop = String.format(",\"shop\":\"shop-%03d\"", number % SHOPS);
        String cents = ",\"cents\":" + number * 7919 % 10_000;
        String rest = ",\"currency\":\"EUR\",\"customer\":{\"id\":" + number % 9973
            + ",\"country\":\"DE\"},\"note\":\"leave it with the neighbours, please\"}";
        if (!bad) {
            return id + shop + cents + rest;
        }
        return switch ((int) (number / BAD_EVERY % 4)) {
            case 0 -> "order " + number;
            case 1 -> null;
            case 2 -> id + cents + rest;
            default -> id + shop + ",\"cents\":\"many\"" + rest;
        };
    }

    private static byte[] bytes(String text) {
        return text == null ? null : text.getBytes(StandardCharsets.UTF_8);
    }

    /**
     * {"topic": NAME, "partitions": N, "first": I, "count": N} → {"sent": N}. With "keys": N all are
     * good, and have so many keys, each in one partition.
     */
    static ObjectNode feed(Peer.Call call) throws Exception {
        String topic = call.text("topic", "");
        int partitions = (int) call.number("partitions", 1);
        long first = call.number("first", 0);
        long count = call.number("count", 0);
        long keys = call.number("keys", 0);
        try (KafkaProducer<byte[], byte[]> producer =
            Clients.producer(call.bootstrap(), "none", null)) {
            for (long i = first; i < first + count; i++) {
                long key = keys > 0 ? i * 7919 % keys : i;
                producer.send(new ProducerRecord<>(topic, (int) (key % partitions),
                    bytes(keys > 0 ? "order-" + key : key(i)),
                    bytes(value(i, keys == 0 && isBad(i)))));
            }
            producer.flush();
        }
        return Peer.JSON.createObjectNode().put("sent", count);
    }

    /** Which of the orders were seen, and what is wrong with the others. */
    private static final class Seen {
        final BitSet numbers = new BitSet();
        long doubled;
        long wrong;

        void add(long number, boolean right) {
            if (numbers.get((int) number)) {
                doubled++;
            }
            numbers.set((int) number);
            wrong += right ? 0 : 1;
        }
    }

    /**
     * {"output": NAME, "error": NAME, "count": N, "isolation": ...} → {"output": N, "error": N,
     * "doubled": N, "missing": N, "wrong": N}: are exactly the good ones of the first N orders in the
     * output, and the bad ones in the error topic, as they were sent? If that also has rows which a
     * database has refused, "rows" lists their values.
     */
    static ObjectNode check(Peer.Call call) throws Exception {
        String output = call.text("output", "");
        String error = call.text("error", "");
        long count = call.number("count", 0);
        String isolation = call.text("isolation", "read_uncommitted");
        Seen good = new Seen();
        long[] bad = new long[2];
        var admin = Clients.admin(call.bootstrap());
        List<TopicPartition> places = Topics.partitionsOf(admin, List.of(output, error));
        Map<TopicPartition, Long> ends = Topics.listed(admin, places, OffsetSpec.latest(),
            isolation.equals("read_committed"));
        Set<String> refused = new HashSet<>();
        ObjectNode result = Peer.JSON.createObjectNode();
        Reading.range(call.bootstrap(), isolation, Map.of(), ends, record -> {
            String value = record.value() == null ? null
                : new String(record.value(), StandardCharsets.UTF_8);
            if (record.topic().equals(error) && record.key() == null) {
                result.withArray("rows").add(value);
                return;
            }
            if (record.topic().equals(error)) {
                bad[0]++;
                String key = new String(record.key(), StandardCharsets.UTF_8) + "/" + value + "/"
                    + record.timestamp();
                bad[1] += refused.add(key) && record.headers().lastHeader("oncesink.error") != null
                    ? 0 : 1;
                return;
            }
            long number = value == null ? -1 : Long.parseLong(value.substring(9, 19));
            if (number < 0 || number >= count || isBad(number)) {
                good.wrong++;
                return;
            }
            good.add(number, value.equals(value(number))
                && new String(record.key(), StandardCharsets.UTF_8).equals(key(number)));
        });
        long expected = LongStream.range(0, count).filter(i -> !isBad(i)).count();
        return result.put("output", good.numbers.cardinality())
            .put("error", bad[0]).put("doubled", good.doubled)
            .put("missing", expected - good.numbers.cardinality())
            .put("wrong", good.wrong + bad[1]);
    }
}
