import { Controller, Param, ParseIntPipe, Post } from "@nestjs/common";
import { currentLease, WithLock } from "@quorate/nestjs";

@Controller("orders")
export class OrdersController {
  /** One request at a time for each order, across all processes. */
  @Post(":id")
  @WithLock((id: number) => `/locks/order-${id}`, { timeoutMs: 30_000, reentrant: false })
  async confirm(@Param("id", ParseIntPipe) id: number): Promise<string> {
    // The server applies this write only while the lock is held.
    await currentLease().transaction().create(`/order-${id}-`, "confirmed", { mode: "persistent-sequential" }).commit();
    return `order ${id} is confirmed`;
  }
}
