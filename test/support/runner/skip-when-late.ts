import { beforeEach } from "vitest";

// A setup file. `.ci/run` sets the variable, in seconds since the epoch, so that it ends within its time limit.
const skipAfterMs = 1000 * Number(process.env["QUORATE_SKIP_AFTER"] ?? Number.POSITIVE_INFINITY);

beforeEach(({ skip }) => skip(Date.now() > skipAfterMs, "out of time: see test/README.md#the-time-limit"));
