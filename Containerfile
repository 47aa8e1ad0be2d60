# docker build -f Containerfile -t pelton .
# podman build --format docker -t pelton .
# On Debian 13, tools/image builds the same image without an engine. See docs/containers.md.

FROM debian:13 AS build
WORKDIR /src
COPY tools/install_packages tools/
RUN tools/install_packages build image-root
COPY . .
RUN tools/image --root /image

FROM scratch
COPY --from=build /image /
LABEL org.opencontainers.image.title="Pelton" \
      org.opencontainers.image.description="A low-latency broker for the Apache Kafka protocol"
ENV PATH=/usr/bin
USER 1000:1000
EXPOSE 9092
VOLUME /var/lib/kafka/data
HEALTHCHECK --interval=5s --timeout=5s --start-period=5m --retries=3 CMD ["/etc/kafka/docker/healthcheck"]
# There is no ENTRYPOINT, because Testcontainers replaces the command with a shell.
CMD ["/etc/kafka/docker/run"]
