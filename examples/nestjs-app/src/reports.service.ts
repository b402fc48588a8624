import { once } from "node:events";
import { Injectable, Logger, type OnApplicationShutdown } from "@nestjs/common";
import { Client } from "@quorate/core";
import type { Term } from "@quorate/leader";
import { RunAsLeader, RunOnSchedule } from "@quorate/nestjs";
import type { ScheduledRun } from "@quorate/schedule";

@Injectable()
export class ReportsService implements OnApplicationShutdown {
  private readonly logger = new Logger(ReportsService.name);

  constructor(private readonly client: Client) {}

  @RunAsLeader("/leaders/reports")
  async lead(term: Term): Promise<void> {
    this.logger.log(`leading with token ${term.fencingToken}`);
    if (!term.signal.aborted) await once(term.signal, "abort");
    this.logger.log("no longer leading");
  }

  @RunOnSchedule("/schedules/report", { every: "1s" })
  report(run: ScheduledRun): void {
    this.logger.log(`report for ${run.at.toISOString()}`);
  }

  /** The jobs have stopped, and the client is still open unless the servers have rejected a login. */
  async onApplicationShutdown(): Promise<void> {
    if (this.client.state === "closed") return;
    await this.client.create("/shutdown-", null, { mode: "persistent-sequential" });
  }
}
