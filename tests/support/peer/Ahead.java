import com.fasterxml.jackson.databind.node.ArrayNode;
import com.fasterxml.jackson.databind.node.ObjectNode;
import java.io.File;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.apache.kafka.common.header.internals.RecordHeaders;
import org.apache.kafka.common.record.internal.ControlRecordType;
import org.apache.kafka.common.record.internal.FileRecords;
import org.apache.kafka.common.record.internal.Record;
import org.apache.kafka.common.record.internal.RecordBatch;

/**
 * Command ahead: {"leader": FOLDER, "follower": FOLDER, "topics": [NAME]} → {TOPIC: {PARTITION:
 * [[INPUT TOPIC, PARTITION, OFFSET], ...]}}: what the cluster loses when the follower is made leader
 * now. The folders are the brokers' log.dirs. Both brokers must stand still, and the follower's log
 * must be a beginning of the leader's.
 *
 * A record of a transaction is there for its readers only when the transaction's marker is. So it
 * is lost, too, when the follower has the record without the marker. Aborted records aren't lost.
 * Partitions that one of the two doesn't have are left out.
 */
final class Ahead {
    private final long end;
    private final ArrayNode lost;
    private final Map<Long, List<Provenance>> open = new HashMap<>();

    private Ahead(long end, ArrayNode lost) {
        this.end = end;
        this.lost = lost;
    }

    static ObjectNode run(Peer.Call call) throws Exception {
        ObjectNode result = Peer.JSON.createObjectNode();
        for (String topic : Topics.texts(call.request().get("topics"))) {
            ObjectNode partitions = result.putObject(topic);
            File[] folders = new File(call.text("leader", null)).listFiles(
                folder -> folder.getName().matches(java.util.regex.Pattern.quote(topic) + "-\\d+"));
            for (File folder : folders) {
                File same = new File(call.text("follower", null), folder.getName());
                if (same.isDirectory()) {
                    Ahead ahead = new Ahead(end(same), partitions.putArray(
                        folder.getName().substring(topic.length() + 1)));
                    read(folder, ahead::take);
                    ahead.open.values().forEach(records -> records.forEach(ahead::lose));
                }
            }
        }
        return result;
    }

    private interface Taker {
        void take(RecordBatch batch);
    }

    private static void read(File folder, Taker taker) throws IOException {
        File[] segments = folder.listFiles(file -> file.getName().endsWith(".log"));
        Arrays.sort(segments);
        for (File segment : segments) {
            try (FileRecords records = FileRecords.open(segment, false)) {
                records.batches().forEach(taker::take);
            }
        }
    }

    private static long end(File folder) throws IOException {
        long[] end = {0};
        read(folder, batch -> end[0] = batch.nextOffset());
        return end[0];
    }

    private void take(RecordBatch batch) {
        if (batch.isControlBatch()) {
            List<Provenance> ended = open.remove(batch.producerId());
            if (ended != null && batch.baseOffset() >= end && ControlRecordType.parse(
                batch.iterator().next().key()) == ControlRecordType.COMMIT) {
                ended.forEach(this::lose);
            }
            return;
        }
        for (Record record : batch) {
            Provenance from = Provenance.last(new RecordHeaders(record.headers()));
            if (from != null && batch.isTransactional()) {
                open.computeIfAbsent(batch.producerId(), _ -> new ArrayList<>()).add(from);
            } else if (from != null && record.offset() >= end) {
                lose(from);
            }
        }
    }

    private void lose(Provenance from) {
        lost.addArray().add(from.topic()).add(from.partition()).add(from.offset());
    }
}
