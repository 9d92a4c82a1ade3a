# docker build -t rkv .
# Any Debian-based image with Node.js 26.15 or later, its headers and npm will do.
ARG BASE_IMAGE=docker.io/library/node:26-bookworm-slim
FROM $BASE_IMAGE AS build
RUN apt-get update && apt-get install -y --no-install-recommends g++ patch
WORKDIR /src
COPY package.json package-lock.json ./
RUN npm ci --ignore-scripts --no-audit --no-fund
COPY . .
# The image gets the files of the npm package and the locked production dependencies.
RUN npm run build -- --require-patch \
  && npm pack --silent \
  && tar -xzf rkv-*.tgz --exclude=package/node_modules \
  && npm prune --omit=dev --ignore-scripts --no-audit --no-fund \
  && mv node_modules package/

FROM $BASE_IMAGE
COPY --from=build /src/package /opt/rkv
RUN ln -sf /opt/rkv/bin/run.js /usr/local/bin/rkv \
  && install -d -m 700 -o 1000 -g 1000 /var/lib/rkv /etc/rkv
# The data directory is below the mount point, which the node may not own.
ENV UV_THREADPOOL_SIZE=16 \
  MALLOC_ARENA_MAX=2 \
  MALLOC_MMAP_THRESHOLD_=131072 \
  NODE_OPTIONS=--max-semi-space-size=16 \
  RKV_DATA_DIR=/var/lib/rkv/data \
  RKV_LISTEN_GRPC=0.0.0.0:7410 \
  RKV_LISTEN_REDIS=0.0.0.0:7411 \
  RKV_LISTEN_HTTP=0.0.0.0:7412 \
  RKV_LISTEN_PEER=0.0.0.0:7413 \
  RKV_LISTEN_REDIS_CLUSTER=0.0.0.0:7414 \
  RKV_LISTEN_SENTINEL=0.0.0.0:7415 \
  RKV_ENDPOINTS=localhost:7410
USER 1000:1000
VOLUME /var/lib/rkv
EXPOSE 7410 7411 7412 7413 7414 7415
ENTRYPOINT ["rkv"]
CMD ["serve"]
