/**
 * Runs the manual's AccountsModule, and makes one deposit for each line of stdin, concurrently.
 *
 *   node deposits.mjs <file of the module> [--in-transaction]
 */
import { createInterface } from "node:readline";
import { NestFactory } from "@nestjs/core";
import { QuorateModule } from "@quorate/nestjs";
import { runInTransaction } from "typeorm-transactional";

const { Accounts, AccountsModule } = await import(process.argv[2]);
const imports = [QuorateModule.forRoot({ servers: process.env.QUORATE_CONNECT })];
const app = await NestFactory.createApplicationContext({ module: AccountsModule, imports }, { logger: ["error"] });
const deposit = () => app.get(Accounts).deposit("alice", 1);

let deposits = 0;
async function depositAndReport() {
  await (process.argv.includes("--in-transaction") ? runInTransaction(deposit) : deposit());
  console.log(`deposits: ${++deposits}`);
}
createInterface({ input: process.stdin }).on("line", () => void depositAndReport());
console.log("ready");
