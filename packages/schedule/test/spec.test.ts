import { describe, expect, it, vi } from "vitest";
import { nextRuns, normalizeSpec, type ScheduleSpec, timesOf } from "../src/spec.ts";

const context = { op: "test", path: "/s" };

function after(spec: ScheduleSpec, from: string, count: number): string[] {
  const times = timesOf(spec, context);
  const found: string[] = [];
  for (let at = times.after(Date.parse(from)); at !== undefined && found.length < count; at = times.after(at)) {
    found.push(new Date(at).toISOString().replace(":00.000Z", "Z"));
  }
  return found;
}

describe("a cron expression", () => {
  it("is evaluated in its time zone, which defaults to UTC", () => {
    expect(after({ cron: "0 3 * * *" }, "2026-07-01T00:00Z", 1)).toEqual(["2026-07-01T03:00Z"]);
    const berlin = { cron: "0 3 * * *", timeZone: "Europe/Berlin" };
    expect(after(berlin, "2026-07-01T00:00Z", 2)).toEqual(["2026-07-01T01:00Z", "2026-07-02T01:00Z"]);
    expect(after(berlin, "2026-12-01T00:00Z", 1)).toEqual(["2026-12-01T02:00Z"]);
  });

  // In Berlin the clocks go from 02:00 to 03:00 at 01:00 UTC.
  it("runs right after the gap if daylight saving time skips its time", () => {
    const once = { cron: "30 2 * * *", timeZone: "Europe/Berlin" };
    const days = ["2026-03-28T01:30Z", "2026-03-29T01:00Z", "2026-03-30T00:30Z"];
    expect(after(once, "2026-03-28T00:00Z", 3)).toEqual(days);
    const twice = { cron: "30 2,14 * * *", timeZone: "Europe/Berlin" };
    expect(after(twice, "2026-03-28T20:00Z", 2)).toEqual(["2026-03-29T01:00Z", "2026-03-29T12:30Z"]);
  });

  // The clocks go from 03:00 back to 02:00 at 01:00 UTC.
  it("runs once if the end of daylight saving time repeats its time", () => {
    const once = { cron: "30 2 * * *", timeZone: "Europe/Berlin" };
    expect(after(once, "2026-10-24T12:00Z", 2)).toEqual(["2026-10-25T00:30Z", "2026-10-26T01:30Z"]);
    // This also holds for a process that starts between the two occurrences.
    expect(after(once, "2026-10-25T00:45Z", 1)).toEqual(["2026-10-26T01:30Z"]);
  });

  it("with a wildcard hour runs every elapsed hour across daylight saving changes", () => {
    const hourly = { cron: "0 * * * *", timeZone: "Europe/Berlin" };
    const spring = ["2026-03-29T00:00Z", "2026-03-29T01:00Z", "2026-03-29T02:00Z"];
    expect(after(hourly, "2026-03-28T23:30Z", 3)).toEqual(spring);
    const autumn = ["2026-10-25T00:00Z", "2026-10-25T01:00Z", "2026-10-25T02:00Z"];
    expect(after(hourly, "2026-10-24T23:30Z", 3)).toEqual(autumn);
  });

  it("with a step has no run in the skipped hour in spring, and runs in both repeated hours in autumn", () => {
    const stepped = { cron: "*/20 2 * * *", timeZone: "Europe/Berlin" };
    expect(after(stepped, "2026-03-28T12:00Z", 1)).toEqual(["2026-03-30T00:00Z"]);
    expect(after(stepped, "2026-10-24T12:00Z", 7).filter((time) => time.startsWith("2026-10-25"))).toHaveLength(6);
  });

  it.each([
    ["30 2 * * *", "Europe/Berlin"],
    ["30 2,14 * * *", "Europe/Berlin"],
    ["*/20 1-3 * * *", "America/New_York"],
    ["0 0 * * 0", "America/Sao_Paulo"],
    ["15 * * * *", "Australia/Lord_Howe"],
  ])("%s in %s yields the same times from upTo() as from after()", (cron, timeZone) => {
    const times = timesOf({ cron, timeZone }, context);
    for (const start of ["2026-03-01T00:00Z", "2026-10-01T00:00Z"]) {
      let last = times.after(Date.parse(start)) ?? expect.fail();
      for (let count = 0; count < 60; count++) {
        const next = times.after(last) ?? expect.fail();
        expect([times.upTo(next - 1), times.upTo(next)]).toEqual([last, next]);
        last = next;
      }
    }
  });
});

describe("an interval", () => {
  it("runs at its multiples since the epoch", () => {
    expect(after({ every: "15m" }, "2026-01-01T10:07Z", 2)).toEqual(["2026-01-01T10:15Z", "2026-01-01T10:30Z"]);
    expect(after({ every: "1d" }, "2026-01-01T00:00Z", 1)).toEqual(["2026-01-02T00:00Z"]);
    const times = timesOf({ every: "15m" }, context);
    const quarter = Date.parse("2026-01-01T10:15Z");
    expect([times.upTo(quarter), times.upTo(quarter - 1)]).toEqual([quarter, quarter - 900_000]);
  });
});

describe("a schedule spec", () => {
  it.each([
    [{}, 'either "cron" or "every", got neither'],
    [{ cron: "0 3 * * *", every: "1h" }, 'either "cron" or "every", got both'],
    [{ every: "1h", timeZone: "Europe/Berlin" }, 'option "timeZone" requires "cron"'],
    [{ every: "15" }, 'every must be an interval such as 30s, 15m, 2h or 1d, got "15"'],
    [{ every: "0s" }, 'every must be an interval such as 30s, 15m, 2h or 1d, got "0s"'],
    [{ every: "1.5h" }, 'every must be an interval such as 30s, 15m, 2h or 1d, got "1.5h"'],
    [{ every: "1000000000ms" }, 'every must be an interval such as 30s, 15m, 2h or 1d, got "1000000000ms"'],
    [{ every: 900 as unknown as string }, "every must be an interval such as 30s, 15m, 2h or 1d, got 900"],
    [{ cron: "61 3 * * *" }, "61"],
    [{ cron: "0 3 * *" }, "must have five, six or seven fields"],
    [{ cron: "2030-01-01T00:00:00" }, "must have five, six or seven fields"],
    [{ cron: 7 as unknown as string }, "must have five, six or seven fields"],
    [{ cron: "@reboot" }, "@reboot"],
    [{ cron: "0 3 * * *", timeZone: "Europe/Bärlin" }, "Europe/Bärlin"],
    [{ cron: "0 3 * * *", timeZone: "" }, "time zone"],
    [{ cron: "0 3 * * *", timeZone: "BST" }, 'such as Europe/London, not an abbreviation, got "BST"'],
    [{ cron: "0 3 * * *", timeZone: "est" }, 'not an abbreviation, got "est"'],
    [{ cron: "0 3 * * *", timeZone: "CEST" }, 'not an abbreviation, got "CEST"'],
    [{ cron: "0 9 * * ? *" }, "a sixth field is seconds at the start, not a year at the end"],
    [{ cron: "0 8 ? * 2 *" }, 'may have "?" only as the day or the weekday'],
    [{ cron: "? 3 * * *" }, 'may have "?" only as the day or the weekday'],
    [{ cron: "0 0 3 * * * ?" }, 'may have "?" only as the day or the weekday'],
    [{ cron: "0 0 12 ? * 2-6 *" }, "write names such as MON-FRI"],
    [{ cron: "0 15 10 ? * 6L *" }, "write names such as MON-FRI"],
    [{ cron: "0 15 10 ? * MON,6#3 2030" }, "write names such as MON-FRI"],
    [{ cron: "0 0 */2 * MON" }, 'write "0 0 */2 * +MON" to require both, or "0 0 1-31/2 * MON" for either'],
    [{ cron: "0 0 9 1-7 * */7" }, 'write "0 0 9 1-7 * +*/7" to require both, or "0 0 9 1-7 * 0-6/7" for either'],
    [{ cron: "0 9 1/1 * 1-5" }, 'write "0 9 1/1 * +1-5" to require both, or "0 9 1-31/1 * 1-5" for either'],
    [{ cron: "0 9:00-17:00 * * *" }, 'cron must not contain ":"'],
    [{ cron: "0 0 * * 1/2" }, "1/2"],
    [{ cron: "0 0 0 ? * MON/2" }, "MON/2"],
    [{ cron: "60/5 * * * *" }, 'cron "60/5 * * * *"'],
    [{ cron: "0/0 * * * *" }, 'cron "0/0 * * * *"'],
    [{ cron: "0 0 30 2 *" }, "matches no date"],
  ])("normalizeSpec() rejects %o", (spec, message) => {
    expect(() => normalizeSpec(spec, context)).toThrow(
      expect.objectContaining({ code: "INVALID_ARGUMENT", path: "/s", message: expect.stringContaining(message) }),
    );
  });

  it.each([
    { cron: "0 0 9 1/1 * MON-FRI", both: [1, 4, 5, 6], either: [1, 2, 3, 4] },
    { cron: "0 9 2/3 * MON", both: [11, 8, 8, 29], either: [2, 4, 5, 8] },
    { cron: "0 9 2/3 * */7", both: [17, 14, 14, 11], either: [2, 3, 5, 8] },
  ])("normalizeSpec() rejects $cron with two remedies that run on the days that they promise", ({ cron, ...days }) => {
    let message = "";
    try {
      normalizeSpec({ cron }, context);
    } catch (error) {
      ({ message } = error as Error);
    }
    const [, both, either] = /write "(.+)" to require both, or "(.+)" for either/.exec(message) ?? [];
    const daysOf = (remedy: string | undefined): number[] =>
      after(normalizeSpec({ cron: remedy }, context), "2027-01-01T00:00Z", 4).map((at) => new Date(at).getUTCDate());
    expect({ both: daysOf(both), either: daysOf(either) }).toEqual(days);
  });

  it.each(["0 0 9 1/1 * MON", "0 0 9 1-31/1 * MON"])("timesOf() still runs the stored spec %s every day", (cron) => {
    expect(after({ cron }, "2027-01-01T00:00Z", 2)).toEqual(["2027-01-01T09:00Z", "2027-01-02T09:00Z"]);
  });

  it("normalizeSpec() accepts a cron expression whose year has passed, which has no next run", () => {
    expect(nextRuns(normalizeSpec({ cron: "0 0 3 1 1 * 2020" }, context), 1)).toEqual([]);
  });

  it.each(["UTC", "utc", "GMT", "Zulu", "CET", "NZ", "Cuba", "Japan", "EST5EDT"])(
    "normalizeSpec() accepts the time zone %s",
    (timeZone) => {
      expect(normalizeSpec({ cron: "0 3 * * *", timeZone }, context)).toMatchObject({ timeZone });
    },
  );

  it.each(["0 9 ? * 1", "0 9 1 * ?", "0 0 9 ? * MON", "0 0 9 1 * ?", "0 0 9 ? * MON *"])(
    "normalizeSpec() accepts the question mark in %s",
    (cron) => {
      expect(normalizeSpec({ cron }, context)).toMatchObject({ cron });
    },
  );

  it.each([
    "0 0 12 ? * 1-5",
    "0 0 12 * * 1-5 *",
    "0 0 12 ? * FRI#3 *",
    "0 0 */2 * *",
    "0 0 ? * */2",
    "0 0 */2 * +MON",
    "0 0 1-31/2 * MON",
    "0 0 9 1-7 * +*/7",
    "0 0 9 1-7 * 0-6/7",
    "*/5 */1 */1 */1 */1",
    "0 0 */1 * 0-6",
    "0 0 12 ? * 1-7 *",
  ])("normalizeSpec() accepts the day and the weekday of %s", (cron) => {
    expect(normalizeSpec({ cron }, context)).toMatchObject({ cron });
  });

  it.each(["0 0 12 ? * 2-6 *", "0 0 */2 * MON", "0 9:00-17:00 * * *"])(
    "timesOf() accepts the stored expression %s",
    (cron) => {
      expect(() => timesOf({ cron }, context)).not.toThrow();
    },
  );

  it("nextRuns() accepts a stored spec with an abbreviated time zone and a question mark as the month", () => {
    expect(nextRuns({ cron: "0 9 * * ? *", timeZone: "EST" }, 1)).toHaveLength(1);
  });

  it.each([
    ["0 0/15 * * * *", "0 0-59/15 * * * *"],
    ["0/5 * * * * ?", "0-59/5 * * * * ?"],
    ["5/15 1/8 * * *", "5-59/15 1-23/8 * * *"],
    ["1,10-20/5,30/10 * * * *", "1,10-20/5,30-59/10 * * * *"],
    ["0 0 2/10 2/3 *", "0 0 2-31/10 2-12/3 *"],
    ["0 0 1 FEB/3 *", "0 0 1 FEB-12/3 *"],
    ["0 0 12 1/1 * ? 2030/2", "0 0 12 1-31/1 * ? 2030-9999/2"],
    ["*/15 0-23/2 * * *", "*/15 0-23/2 * * *"],
  ])("normalizeSpec() stores %s as %s, which has the same times", (cron, stored) => {
    expect(normalizeSpec({ cron }, context).cron).toBe(stored);
    expect(after({ cron }, "2026-01-01T00:00Z", 20)).toEqual(after({ cron: stored }, "2026-01-01T00:00Z", 20));
  });

  it("normalizeSpec() collapses whitespace and adds the default time zone", () => {
    expect(normalizeSpec({ cron: "  0  3 * * * " }, context)).toEqual({ cron: "0 3 * * *", timeZone: "UTC" });
    expect(normalizeSpec({ every: "15m" }, context)).toEqual({ every: "15m" });
  });

  it("nextRuns() returns the requested number of upcoming times", () => {
    vi.useFakeTimers({ now: Date.parse("2026-01-01T10:07Z") });
    try {
      const [first, second, third] = nextRuns({ every: "1h" }, 2);
      expect([first?.toISOString(), second?.toISOString(), third]).toEqual([
        "2026-01-01T11:00:00.000Z",
        "2026-01-01T12:00:00.000Z",
        undefined,
      ]);
    } finally {
      vi.useRealTimers();
    }
  });
});
