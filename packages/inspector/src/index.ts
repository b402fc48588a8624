export { createInspector, type Inspector, type InspectorOptions, openInspector } from "./inspector.ts";
