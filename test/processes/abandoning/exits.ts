import { ZooKeeperEnsemble } from "@quorate/testing";

void ZooKeeperEnsemble.start({ nodes: 1, provider: "process" }).then(() => process.exit());
