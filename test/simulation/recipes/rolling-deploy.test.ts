import { connect } from "@quorate/core";
import { Schedule } from "@quorate/schedule";
import { IdGenerator, Queue } from "@quorate/sync";
import { rollingDeploy } from "../support/rolling-deploy.ts";
import { scenario } from "../support/scenario.ts";

const current = { connect, Queue, Schedule, IdGenerator };

scenario("a rolling deploy with a changed spec neither loses nor doubles a job, a run or an id", 3, (world) =>
  rollingDeploy(world, { old: current, new: current }),
);
