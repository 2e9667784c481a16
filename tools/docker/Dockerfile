# Oncesink in a container. In a clone:
#     docker build -f tools/docker/Dockerfile -t oncesink .
#     docker run -v orders:/var/lib/oncesink -v ./orders.conf:/etc/oncesink/job.conf:ro oncesink
# For Kubernetes see oncesink-production(7).
FROM debian:12-slim AS build
WORKDIR /oncesink
# Debian's GCC and CMake are too old. The libraries are Debian's.
COPY --from=mambaorg/micromamba:2 /bin/micromamba /usr/local/bin/
COPY --from=mambaorg/micromamba:2 /etc/ssl/certs/ca-certificates.crt /etc/ssl/certs/
COPY tools/toolchain tools/
RUN tools/toolchain build /usr/local
# These come first, so that a change of the code doesn't build librdkafka again.
COPY tools/setup tools/library tools/sources.txt tools/
COPY tools/librdkafka tools/librdkafka/
RUN tools/setup build
COPY . ./
RUN cmake --preset release && cmake --build --preset release --target package

FROM debian:12-slim
COPY --from=build /oncesink/build/release/oncesink_*.deb /tmp/
# The package recommends sqlite3, and the libraries for PostgreSQL, MySQL, HTTP and OAuth.
RUN apt-get update && apt-get install -y --install-recommends /tmp/oncesink_*.deb ca-certificates && rm -r /tmp/oncesink_*.deb /var/lib/apt/lists/*
RUN install -d -o oncesink -g oncesink /var/lib/oncesink
USER oncesink
WORKDIR /var/lib/oncesink
VOLUME /var/lib/oncesink
ENTRYPOINT ["oncesinkd"]
CMD ["/etc/oncesink/job.conf"]
