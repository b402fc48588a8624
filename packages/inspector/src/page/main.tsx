import { effect } from "@preact/signals";
import { render } from "preact";
import { App } from "./app.tsx";
import { escapeRenderedText } from "./escape.ts";
import { isStale, subscribe } from "./feed.ts";
import { keepFocus } from "./focus.ts";
import { counted } from "./format.ts";
import { problems } from "./state.ts";

escapeRenderedText();
keepFocus();
render(<App />, document.body);
effect(() => {
  const count = problems.value.length;
  const status = [count > 0 && counted(count, "problem"), isStale.value && "disconnected"];
  document.title = [...status.filter(Boolean), "Quorate"].join(" · ");
});
subscribe();
