// Renders the diagrams of a page, in the browser.
globalThis.mermaid.initialize({
  startOnLoad: false,
  theme: "neutral",
  sequence: { mirrorActors: false, actorMargin: 20, diagramMarginX: 5 },
});

async function renderDiagrams() {
  await globalThis.mermaid.run();
  // On a phone, a wide diagram scrolls before its text becomes too small to read.
  for (const svg of document.querySelectorAll(".mermaid svg")) {
    svg.style.minWidth = `${svg.viewBox.baseVal.width * 0.5}px`;
  }
  // The diagrams have moved the headings.
  document.querySelector(":target")?.scrollIntoView();
}

// TypeDoc hides the page until its navigation has loaded, and Mermaid cannot measure hidden text.
new ResizeObserver((_entries, observer) => {
  if (document.body.offsetWidth === 0) return;
  observer.disconnect();
  void renderDiagrams();
}).observe(document.body);
