import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.ConcurrentHashMap;
import org.apache.kafka.clients.consumer.KafkaConsumer;
import org.apache.kafka.common.TopicPartition;

/**
 * When a read_committed reader sees the records of an output, and who wrote them.
 *
 * Command watch: {"name": ANY, "topics": [NAME]} reads all partitions from their beginnings until it
 * is told to stop.
 * Command arrivals: {"name": ANY} → {"TOPIC/PARTITION": [[SECONDS, LEDGER], ...]}: what has come since
 * the last answer, one entry for what came together. SECONDS are those of CLOCK_MONOTONIC, which
 * Python's time.monotonic() has, too; LEDGER is the writer's, as the provenance header has it.
 * Command latencies: {"topics": [NAME], "count": N} → {"ms": [MS, ...]}: reads so many records, and
 * tells how long after its timestamp each one came.
 */
final class Arrivals {
    private static final Duration POLL = Duration.ofMillis(20);
    private static final Map<String, Map<String, ArrayNode>> SEEN = new ConcurrentHashMap<>();

    private Arrivals() {
    }

    static ObjectNode watch(Peer.Call call) throws Exception {
        String name = call.text("name", "");
        List<TopicPartition> partitions = Topics.partitionsOf(Clients.admin(call.bootstrap()),
            Topics.texts(call.request().get("topics")));
        SEEN.put(name, new TreeMap<>());
        try (KafkaConsumer<byte[], byte[]> consumer =
            Clients.consumer(call.bootstrap(), "read_committed")) {
            consumer.assign(partitions);
            partitions.forEach(partition -> consumer.seek(partition, 0));
            while (!call.stop().get()) {
                var records = consumer.poll(POLL);
                double now = System.nanoTime() / 1e9;
                for (TopicPartition partition : records.partitions()) {
                    records.records(partition).stream()
                        .map(record -> Provenance.last(record.headers()))
                        .map(from -> from == null ? "" : from.ledger()).distinct()
                        .forEach(ledger -> note(name, partition, now, ledger));
                }
            }
        } finally {
            SEEN.remove(name);
        }
        return Peer.JSON.createObjectNode();
    }

    static ObjectNode latencies(Peer.Call call) throws Exception {
        List<TopicPartition> partitions = Topics.partitionsOf(Clients.admin(call.bootstrap()),
            Topics.texts(call.request().get("topics")));
        ObjectNode result = Peer.JSON.createObjectNode();
        ArrayNode found = result.putArray("ms");
        try (KafkaConsumer<byte[], byte[]> consumer =
            Clients.consumer(call.bootstrap(), "read_committed")) {
            consumer.assign(partitions);
            partitions.forEach(partition -> consumer.seek(partition, 0));
            while (found.size() < call.number("count", 0) && !call.stop().get()) {
                var records = consumer.poll(POLL);
                long now = System.currentTimeMillis();
                records.forEach(record -> found.add(now - record.timestamp()));
            }
        }
        return result;
    }

    private static void note(String name, TopicPartition partition, double now, String ledger) {
        SEEN.computeIfPresent(name, (_, seen) -> {
            seen.computeIfAbsent(partition.topic() + "/" + partition.partition(),
                place -> Peer.JSON.createArrayNode()).addArray().add(now).add(ledger);
            return seen;
        });
    }

    static ObjectNode tell(Peer.Call call) {
        ObjectNode result = Peer.JSON.createObjectNode();
        SEEN.computeIfPresent(call.text("name", ""), (_, seen) -> {
            seen.forEach(result::set);
            return new TreeMap<>();
        });
        return result;
    }
}
