<?xml version="1.0" encoding="UTF-8"?>
<!-- A broker for tests/test_kafka_versions.py. tools/setup sets kafka.version. -->
<project>
  <modelVersion>4.0.0</modelVersion>
  <groupId>oncesink.tests</groupId>
  <artifactId>other-kafka</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <properties>
    <kafka.version>4.3.2</kafka.version>
  </properties>
  <dependencies>
    <!-- First, so that its slf4j-api wins over Kafka's older one. -->
    <dependency>
      <groupId>org.slf4j</groupId>
      <artifactId>slf4j-simple</artifactId>
      <version>2.0.20</version>
    </dependency>
    <dependency>
      <groupId>org.apache.kafka</groupId>
      <artifactId>kafka_2.13</artifactId>
      <version>${kafka.version}</version>
    </dependency>
  </dependencies>
</project>
