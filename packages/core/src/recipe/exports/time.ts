export { ServerClock } from "../server-clock.ts";
