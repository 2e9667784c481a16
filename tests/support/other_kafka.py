"""A broker of another version than kafka.py's, from `tools/setup full`."""

import re
import subprocess

from kafka import SHORT_LIVED, Kafka, cache_dir, die_with_parent

KRAFT_LINES = r"(?m)^(process\.roles|controller\.).*\n|,CONTROLLER://.*"


class OtherKafka(Kafka):
    def __init__(self, version):
        self.jars = cache_dir() / f"other-kafka-{version}"
        if not self.jars.exists():
            raise RuntimeError(f"no Kafka in {self.jars}: run tools/setup full")
        super().__init__()

    def java(self, memory, *arguments):
        return ["java", f"-Xmx{memory}", "-XX:+UseSerialGC", SHORT_LIVED, "-cp", f"{self.jars}/*", *arguments]


class KafkaWithZooKeeper(OtherKafka):
    """ZooKeeper takes the controller's port."""

    READY = b"[KafkaServer id=1] started"
    zookeeper = None

    def format(self):
        self.file.write_text(re.sub(KRAFT_LINES, "", self.file.read_text()))
        self.configure(broker_id=1, zookeeper_connect=f"127.0.0.1:{self.controller_port}",
                       zookeeper_connection_timeout_ms=1000 * self.READY_S_MAX)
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
