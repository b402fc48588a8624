import { render } from "preact";
import { App } from "./app.tsx";
import { subscribe } from "./feed.ts";

render(<App />, document.body);
subscribe();
