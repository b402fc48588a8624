# Built from the repository's root, see compose.yaml. examples/kubernetes uses this image too.
FROM node:22-slim AS build
WORKDIR /repository
COPY . .
RUN npm ci

FROM node:22-slim
RUN apt-get update && apt-get install -y --no-install-recommends tini && rm -rf /var/lib/apt/lists/*
COPY --from=build /repository /repository
WORKDIR /repository/examples/http-services
USER node
CMD ["node", "dist/serve.js", "greetings"]
