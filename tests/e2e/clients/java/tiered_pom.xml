<?xml version="1.0" encoding="UTF-8"?>
<!-- Aiven's tiered storage plug-in with its file system backend. kafka.version is the version of the plug-in. -->
<project xmlns="http://maven.apache.org/POM/4.0.0">
  <modelVersion>4.0.0</modelVersion>
  <groupId>pelton.tests</groupId>
  <artifactId>tiered-plugin</artifactId>
  <version>1</version>
  <packaging>pom</packaging>
  <dependencies>
    <dependency>
      <groupId>io.aiven</groupId>
      <artifactId>tiered-storage-for-apache-kafka-core</artifactId>
      <version>${kafka.version}</version>
    </dependency>
    <dependency>
      <groupId>io.aiven</groupId>
      <artifactId>tiered-storage-for-apache-kafka-storage-filesystem</artifactId>
      <version>${kafka.version}</version>
    </dependency>
  </dependencies>
</project>
