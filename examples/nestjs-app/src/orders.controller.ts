import { Controller, Param, ParseIntPipe, Post } from "@nestjs/common";
import { znodePath } from "@quorate/core";
import { currentLease, WithLock } from "@quorate/nestjs";

@Controller("orders")
export class OrdersController {
  /** One request at a time for each order, across all processes. */
  @Post(":id")
  @WithLock((id: number) => znodePath`/locks/order-${id}`, { timeoutMs: 30_000 })
  async confirm(@Param("id", ParseIntPipe) id: number): Promise<string> {
    // The server applies this write only while the lock is held.
    await currentLease()
      .transaction()
      .create(znodePath`/order-${id}-`, "confirmed", { mode: "persistent-sequential" })
      .commit();
    return `order ${id} is confirmed`;
  }
}
