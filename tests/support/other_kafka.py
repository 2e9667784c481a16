"""A broker of another version than kafka.py's, from `tools/setup full`."""

import re
import subprocess

from kafka import SHORT_LIVED, Kafka, cache_dir, die_with_parent

KRAFT_LINES = r"(?m)^(process\.roles|controller\.).*\n|,CONTROLLER://[\d.:]+"


class OtherKafka(Kafka):
    def __init__(self, version, **how):
        self.jars = cache_dir() / f"other-kafka-{version}"
        if not self.jars.exists():
            raise RuntimeError(f"no Kafka in {self.jars}: run tools/setup full")
        super().__init__(**how)

    def java(self, memory, *arguments):
        return ["java", f"-Xmx{memory}", "-XX:+UseSerialGC", SHORT_LIVED, "-cp", f"{self.jars}/*", *arguments]


class KafkaWithZooKeeper(OtherKafka):
    """ZooKeeper takes the controller's port. In a cluster, the first node runs it."""

    zookeeper = None

    def format(self):
        text = self.file.read_text()
        number = re.findall(r"node\.id=(\d+)", text)[-1]
        first = re.findall(r"voters=1@([\d.:]+)", text)[-1]
        self.READY = f"[KafkaServer id={number}] started".encode()
        self.file.write_text(re.sub(KRAFT_LINES, "", text))
        self.configure(broker_id=number, zookeeper_connect=first,
                       zookeeper_connection_timeout_ms=1000 * self.READY_S_MAX)
        if number != "1":
            self.log_path.touch()
            return
        settings = self.dir / "zookeeper.properties"
        settings.write_text(f"dataDir={self.dir}/zookeeper\nadmin.enableServer=false\n"
                            f"clientPortAddress=127.0.0.1\nclientPort={self.controller_port}\n")
        with self.log_path.open("ab") as log:
            self.zookeeper = subprocess.Popen(
                self.java("128m", "-Dzookeeper.jmx.log4j.disable=true", "org.apache.zookeeper.server.ZooKeeperServerMain",
                          str(settings)), stdout=log, stderr=log, stdin=subprocess.DEVNULL, preexec_fn=die_with_parent)

    def __exit__(self, *_):
        if self.zookeeper:
            self.zookeeper.kill()
            self.zookeeper.wait()
        super().__exit__()


BROKERS = {"2.8.2": KafkaWithZooKeeper, "3.5.2": KafkaWithZooKeeper, "3.9.2": OtherKafka, "4.4.0": OtherKafka}
