"""Brokers that aren't Apache Kafka refuse what Kafka takes. What they answer is made by the proxy;
test_error_codes.py has the codes that Kafka itself answers."""

from proxy import answer
from wire import Reader, Writer

CREATE_TOPICS, INVALID_CONFIG = 19, 40


def refuse_config(request):
    """The answer to a CreateTopics with one topic, in versions 2 to 4."""
    out = Writer(flexible=False)
    out.numbers("ii", 0, 1)     # throttle, topics
    asked = Reader(request.body, flexible=False)
    asked.number("i")
    out.text(asked.text())
    out.numbers("h", INVALID_CONFIG)
    out.text("too much")
    return out.data


def test_an_output_is_made_where_its_input_is_as_large_as_the_service_allows(proxied, peer, new_job):
    kafka, proxy = proxied
    job = new_job(at=peer.at(kafka.bootstrap), configs={"in": {"max.message.bytes": 5000}},
                  settings={"bootstrap.servers": kafka.proxied_bootstrap, "output.create.topics": "true",
                            "output.topic": "{topic}_made"})
    refused = proxy.add(answer(refuse_config), api=CREATE_TOPICS, client=job.name,
                        when=lambda asked: b"6000" in asked.frame)
    job.service.start()
    job.service.await_log(f"the topic '{job.name}-in_made' was created, with 3 partitions, "
                          ".*max.message.bytes=5000")
    assert len(refused.hits) == 1
