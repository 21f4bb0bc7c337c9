// Loads the page again when watch.js finds that something has changed, and changes what
// differs. Without it the browser reloads the page now and then.
"use strict";

// morph makes one element like another, and leaves alone what is alike: what is typed,
// marked or open stays so.
function morph(was, is) {
  if (was.isEqualNode(is)) return;
  if (was.nodeType !== Node.ELEMENT_NODE) { was.data = is.data; return; }
  if ("scripted" in was.dataset) return; // another script maintains its content
  for (const a of [...was.attributes]) if (!is.hasAttribute(a.name) && a.name !== "open") was.removeAttribute(a.name);
  for (const a of is.attributes) if (was.getAttribute(a.name) !== a.value) was.setAttribute(a.name, a.value);
  // A child with an ID stays, wherever it moves. The others are paired by their position, unless their number changes.
  const old = [...was.childNodes], fresh = [...is.childNodes];
  const named = new Map(old.filter(n => n.id).map(n => [n.id, n]));
  const unnamed = old.filter(n => !n.id), paired = unnamed.length === fresh.filter(n => !n.id).length;
  const wanted = new Set(fresh.map(n => {
    const kept = n.id ? named.get(n.id) : paired ? unnamed.shift() : null;
    if (kept?.nodeName !== n.nodeName) return n;
    morph(kept, n);
    return kept;
  }));
  for (const n of old) if (!wanted.has(n)) n.remove();
  let next = was.firstChild;
  for (const n of wanted) {
    if (n === next) next = n.nextSibling;
    else was.insertBefore(n, next);
  }
}

update = async () => {
  const answer = await fetch(location.href, {headers: automatic, signal: AbortSignal.timeout(5 * patience)});
  if (answer.redirected) return location.reload();
  if (!answer.ok && document.querySelector("[data-scripted]")) throw new Error("no page"); // a console outlasts a restart of cmand
  const fresh = new DOMParser().parseFromString(await answer.text(), "text/html");
  if (!fresh.getElementById("main")) throw new Error("no page"); // such as the error of a proxy
  if (submitting()) return;
  const focused = document.activeElement;
  for (const part of ["header", "main", "footer"]) morph(document.querySelector(part), fresh.querySelector(part));
  if (focused !== document.activeElement) focused?.focus({preventScroll: true}); // a row that moves loses the focus
};

const closeMenu = () => document.getElementById("more")?.removeAttribute("open");
addEventListener("click", event => { if (!event.target.closest("#more")) closeMenu(); });
addEventListener("keydown", event => {
  if (event.key !== "Escape") return;
  document.querySelector("#more:focus-within > summary")?.focus(); // a hidden item would drop the focus
  closeMenu();
});
