import { Controller, Get } from "@nestjs/common";
import { type HealthCheckResult, HealthCheckService } from "@nestjs/terminus";
import { QuorateHealthIndicator } from "@quorate/nestjs";

@Controller("health")
export class HealthController {
  constructor(
    private readonly health: HealthCheckService,
    private readonly quorate: QuorateHealthIndicator,
  ) {}

  @Get()
  check(): Promise<HealthCheckResult> {
    return this.health.check([() => this.quorate.check()]);
  }
}
