import { ZooKeeperEnsemble } from "@quorate/testing";

void ZooKeeperEnsemble.start(JSON.parse(process.env["ENSEMBLE"] ?? "")).then(() => process.exit());
