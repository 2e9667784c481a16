import java.io.Reader;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Properties;
import java.util.concurrent.CountDownLatch;
import org.apache.kafka.clients.consumer.ConsumerConfig;
import org.apache.kafka.clients.producer.ProducerConfig;
import org.apache.kafka.common.serialization.Serdes;
import org.apache.kafka.streams.KafkaStreams;
import org.apache.kafka.streams.StreamsBuilder;
import org.apache.kafka.streams.StreamsConfig;
import org.apache.kafka.streams.errors.StreamsUncaughtExceptionHandler;
import org.apache.kafka.streams.kstream.Consumed;
import org.apache.kafka.streams.kstream.Produced;

/**
 * The relay as Kafka Streams has it: each record goes on as it is. FILE holds its settings, which
 * tests/bench/streams.py writes and explains.
 *
 *     java StreamsRelay FILE INPUT OUTPUT
 *
 * Runs until SIGTERM; when a thread of it fails, it ends with 1. So it does at a setting that
 * Streams doesn't know, and would ignore.
 */
public final class StreamsRelay {
    private StreamsRelay() {
    }

    private static boolean isKnown(String setting) {
        String rest = setting.substring(setting.indexOf('.') + 1);
        if (setting.startsWith(StreamsConfig.CONSUMER_PREFIX)) {
            return ConsumerConfig.configNames().contains(rest);
        }
        if (setting.startsWith(StreamsConfig.PRODUCER_PREFIX)) {
            return ProducerConfig.configNames().contains(rest);
        }
        return StreamsConfig.configDef().names().contains(setting);
    }

    public static void main(String[] arguments) throws Exception {
        StreamsBuilder builder = new StreamsBuilder();
        builder.stream(arguments[1], Consumed.with(Serdes.ByteArray(), Serdes.ByteArray()))
            .to(arguments[2], Produced.with(Serdes.ByteArray(), Serdes.ByteArray()));
        run(builder, Path.of(arguments[0]));
    }

    static void run(StreamsBuilder builder, Path settingsFile) throws Exception {
        Properties settings = new Properties();
        try (Reader file = Files.newBufferedReader(settingsFile)) {
            settings.load(file);
        }
        for (String setting : settings.stringPropertyNames()) {
            if (!isKnown(setting)) {
                throw new IllegalArgumentException("Kafka Streams doesn't know " + setting);
            }
        }
        KafkaStreams streams = new KafkaStreams(builder.build(settings), settings);
        CountDownLatch ended = new CountDownLatch(1);
        streams.setUncaughtExceptionHandler(trouble -> {
            trouble.printStackTrace();
            ended.countDown();
            return StreamsUncaughtExceptionHandler.StreamThreadExceptionResponse.SHUTDOWN_CLIENT;
        });
        Runtime.getRuntime().addShutdownHook(new Thread(streams::close));
        streams.start();
        ended.await();
        System.exit(1);
    }
}
