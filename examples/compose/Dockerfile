# Built from the repository's root, see compose.yaml. examples/kubernetes uses this image too.
FROM node:22-slim AS build
WORKDIR /repository
COPY . .
RUN npm ci --ignore-scripts && npm run build
# Reinstalls only the dependencies of the command and the two examples. The command's demo needs the test kit, but not
# its optional peers, whose dependencies npm would install despite --omit.
RUN npm pkg delete peerDependencies --workspace packages/testing \
  && npm ci --ignore-scripts --omit=dev --omit=optional \
    --workspace packages/quorate --workspace examples/http-services --workspace examples/kubernetes
# node_modules links to the workspaces that are in use. Of those, Node.js reads only the manifests and the ES modules.
RUN mkdir /runtime \
  && find $(realpath --relative-to=. node_modules/quorate* node_modules/@quorate/*) -mindepth 1 -maxdepth 1 \
    \( -name package.json -o -name bin -o -name dist -o -name node_modules \) -exec cp -a --parents -t /runtime {} + \
  && find /runtime -type f ! -path "*/node_modules/*" ! -name package.json ! -name "*.js" -delete \
  && cp -a LICENSE node_modules /runtime \
  && find /runtime -type d -empty -delete

FROM node:22-slim
RUN apt-get update && apt-get install -y --no-install-recommends tini && apt-get clean && rm -rf /var/lib/apt/lists/*
COPY --from=build /runtime /repository
WORKDIR /repository/examples/http-services
USER node
CMD ["node", "dist/serve.js", "greetings"]
