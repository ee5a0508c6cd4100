# SPDX-License-Identifier: Apache-2.0
# Builds Esker's images from a clone, for the engine's architecture. `./do package` makes the same
# images without an engine, and reads their settings from the last two stages.
FROM debian:12-slim AS build
WORKDIR /source
COPY do pyproject.toml ./
COPY tools/install-packages.sh tools/
COPY tools/setup tools/setup
RUN ./do setup build package
ENV PATH=/source/build/python/bin:/root/.cache/esker/tools/bin:$PATH
COPY . .
ARG OPTIMIZATION=-O2
# .dockerignore leaves just enough of .git to name the commit, but Git also wants these folders.
RUN if [ -d .git ]; then mkdir -p .git/objects .git/refs; fi
RUN cmake --preset release -DCMAKE_C_FLAGS_RELWITHDEBINFO="$OPTIMIZATION -DNDEBUG" && \
    ninja -C build/release esker esk kafka_tools libesker libesker_static
RUN python3 -B packaging/package.py --image-root build/release /image && \
    chown 10001:10001 /image/var/lib/esker

FROM build AS build-kafka
RUN python3 -B packaging/package.py --kafka-image-root build/release /kafka-image

# `--target kafka` builds the image that takes the place of Kafka's images. Its entry point changes
# to the user who owns the data's volume.
FROM scratch AS kafka
COPY --from=build-kafka /kafka-image /
USER 0:0
ENV PATH=/usr/bin ESKER_CONFIG=/etc/esker.conf ESKER_KAFKA_ENV=true KAFKA_HOME=/opt/kafka
EXPOSE 8081/tcp 9000/tcp 9001/tcp 9092/tcp
VOLUME /var/lib/esker
ENTRYPOINT ["/usr/bin/start-esker"]

FROM scratch AS esker
COPY --from=build /image /
USER 10001:10001
ENV PATH=/usr/bin ESKER_CONFIG=/etc/esker.conf
EXPOSE 9000/tcp 9001/tcp 9092/tcp
VOLUME /var/lib/esker
ENTRYPOINT ["/usr/bin/esker"]
