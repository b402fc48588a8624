export { beforeClose } from "../before-close.ts";
