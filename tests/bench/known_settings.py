"""Does a peer know the settings that we give it?

Programs on Kafka's Java clients ignore a setting that they don't know, so a peer may look tuned and run with its
defaults. Those on librdkafka refuse it themselves.
"""

import pathlib
import re
import subprocess

from kafka import jvm

CONSUMER = "org.apache.kafka.clients.consumer.ConsumerConfig"
PRODUCER = "org.apache.kafka.clients.producer.ProducerConfig"


def assert_known(settings, jars, readers):
    """readers: {a class in the jars: a pattern for the prefix of the settings that it reads}"""
    lister = pathlib.Path(__file__).with_name("KnownSettings.java")
    listed = subprocess.run([*jvm("256m"), "-cp", jars, lister, *readers],
                            stdout=subprocess.PIPE, text=True, check=True, timeout=300)
    known = set(listed.stdout.splitlines())

    def reads(reader, name):
        prefix = re.match(readers[reader], name)
        return prefix and f"{reader} {name[prefix.end():]}" in known
    unknown = [name for name in settings if not any(reads(reader, name) for reader in readers)]
    if unknown:
        raise RuntimeError(f"the peer doesn't know {', '.join(unknown)}. Is it outdated? Then run tools/setup bench")
