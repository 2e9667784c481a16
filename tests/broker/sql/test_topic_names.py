"""A topic's name from SQL that Kafka refuses makes its record a bad one (on.bad.record)."""

from proxy import answer
from sql_case import Case
from wire import Reader, Writer

ROUTE = "INSERT INTO output (topic, value) SELECT replace(value ->> 'to', '@', 'NAME-'), value ->> 'to' FROM batch;"
SET_ASIDE = {"on.bad.record": "set-aside", "output.create.topics": "true"}
CREATE_TOPICS, INVALID_TOPIC = 19, 17


def feed(case, *names):
    case.feed(*((None, {"to": name}) for name in names))


def aside(case):
    return [offset for offset, in case.rows("SELECT offset FROM set_aside_records ORDER BY offset")]


def test_a_name_that_kafka_refuses_is_set_aside(new_case):
    case = new_case({"in": 1}, sql=ROUTE, **SET_ASIDE)
    feed(case, "@b", "@a.eu", "@a_eu", "no name", "__cluster_metadata", "@b\0c", "@a_eu", "@a.eu", "@b")
    case.until_end()
    assert aside(case) == [2, 3, 4, 5, 6] and len(case.read("error")) == 5
    assert len(case.read("b")) == len(case.read("a.eu")) == 2


def test_a_job_that_creates_no_topics_names_the_record_with_a_colliding_name(new_case, topics):
    case = new_case({"in": 1}, sql=ROUTE)
    topics("create_topics", topics={f"{case.name}-{name}": {"partitions": 1} for name in ("a.eu", "error")})
    feed(case, "@a_eu", "@a.eu")
    case.until_end(77)
    assert "collides with the topic" in case.service.log() and "skip" in case.service.log()
    assert case.service.run("--until-end", "-X", "on.bad.record=set-aside") == 0, case.service.log_tail()
    assert aside(case) == [0] and len(case.read("a.eu")) == 1


def test_no_record_is_set_aside_for_the_name_in_the_settings(new_case, topics, name):
    topics("create_topics", topics={f"{name}.out": {"partitions": 1}})
    case = new_case({"in": 1}, sql="INSERT INTO output (value) SELECT value FROM batch;",
                    **SET_ASIDE, **{"output.topic": f"{name}_out"})
    feed(case, "any")
    case.until_end(77)
    assert "can't be created" in case.service.log() and aside(case) == []


def refuse_name(request):
    """The answer to a CreateTopics with one topic, in versions 2 to 4."""
    out = Writer(flexible=False)
    out.numbers("ii", 0, 1)     # throttle, topics
    asked = Reader(request.body, flexible=False)
    asked.number("i")
    out.text(asked.text())
    out.numbers("h", INVALID_TOPIC)
    out.text("collides with a hidden topic")
    return out.data


def test_a_name_that_only_the_broker_can_refuse_is_set_aside(proxied, peer, tmp_path, name):
    kafka, proxy = proxied
    case = Case(peer.at(kafka.bootstrap), tmp_path, name, {"in": 1}, sql=ROUTE, **SET_ASIDE,
                **{"bootstrap.servers": kafka.proxied_bootstrap})
    proxy.add(answer(refuse_name), api=CREATE_TOPICS, client=name, times=None, when=lambda asked: b"-odd" in asked.frame)
    try:
        feed(case, "@a", "@odd", "@b")
        case.until_end()
        assert aside(case) == [1] and len(case.read("a")) == len(case.read("b")) == 1
    finally:
        case.service.close()
