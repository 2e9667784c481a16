import java.nio.charset.StandardCharsets;
import java.util.regex.Pattern;
import org.apache.kafka.common.header.Header;
import org.apache.kafka.common.header.Headers;

/**
 * The header `oncesink` of an output record, as src/protocol/provenance.h lays it out:
 * 1/JOB/LEDGER/INCARNATION/BATCH/TOPIC/PARTITION/OFFSET/INDEX, JOB and INCARNATION 8 hex digits,
 * LEDGER 12, the rest decimal. With 3 for 1, the input's cluster stands before TOPIC.
 */
record Provenance(String job, String ledger, String incarnation, long batch, String topic,
    int partition, long offset, long index) {
    static final String NAME = "oncesink";
    private static final Pattern ELSEWHERE =
        Pattern.compile("^3((?:/[^/]*){4})/[0-9a-f]{8}(?=(?:/[^/]*){4}$)");

    /** Null when the bytes aren't such a header. */
    static Provenance parse(byte[] bytes) {
        if (bytes == null) {
            return null;
        }
        String text = new String(bytes, StandardCharsets.UTF_8);
        if (text.startsWith("3")) {
            text = ELSEWHERE.matcher(text).replaceFirst("1$1");
        }
        String[] part = text.split("/", -1);
        if (part.length != 9 || !part[0].equals("1") || !hex(part[1], 8) || !hex(part[2], 12)
            || !hex(part[3], 8) || part[5].isEmpty()) {
            return null;
        }
        for (int i : new int[] {4, 6, 7, 8}) {
            if (!decimal(part[i])) {
                return null;
            }
        }
        return new Provenance(part[1], part[2], part[3], Long.parseLong(part[4]), part[5],
            Integer.parseInt(part[6]), Long.parseLong(part[7]), Long.parseLong(part[8]));
    }

    static boolean is(Header header) {
        return header.key().equals(NAME) && parse(header.value()) != null;
    }

    /** The record's last header when that is one of ours, else null. */
    static Provenance last(Headers headers) {
        Header[] all = headers.toArray();
        return all.length > 0 && all[all.length - 1].key().equals(NAME)
            ? parse(all[all.length - 1].value()) : null;
    }

    String text() {
        return String.join("/", "1", job, ledger, incarnation, Long.toString(batch), topic,
            Integer.toString(partition), Long.toString(offset), Long.toString(index));
    }

    // Without regular expressions: these run for each record that a test reads.

    private static boolean decimal(String word) {
        return word.equals("0")
            || !word.isEmpty() && word.length() <= 18 && word.charAt(0) != '0' && digits(word, false);
    }

    private static boolean hex(String word, int length) {
        return word.length() == length && digits(word, true);
    }

    private static boolean digits(String word, boolean hex) {
        for (int i = 0; i < word.length(); i++) {
            char digit = word.charAt(i);
            if (!(digit >= '0' && digit <= '9' || hex && digit >= 'a' && digit <= 'f')) {
                return false;
            }
        }
        return true;
    }
}
