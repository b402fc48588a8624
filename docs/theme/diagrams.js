// Renders the diagrams of a page, in the browser.
globalThis.mermaid.initialize({ startOnLoad: false, theme: "neutral", sequence: { mirrorActors: false } });
void globalThis.mermaid.run().then(() => {
  // On a phone, a wide diagram scrolls before its text becomes too small to read.
  for (const svg of document.querySelectorAll(".mermaid svg"))
    svg.style.minWidth = `${svg.viewBox.baseVal.width * 0.6}px`;
  // The diagrams have moved the headings.
  return document.querySelector(":target")?.scrollIntoView();
});
