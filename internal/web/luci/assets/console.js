// Shows the display of a VM. luci sends notices on the WebSocket until the VM has a display, and noVNC then takes
// the socket over. When it closes, the page opens the next one, and so follows the VM. It uses `automatic` from watch.js.
import RFB from "./novnc/core/rfb.js";
import Keys from "./novnc/core/input/keysym.js";

const element = id => document.getElementById(id);
const query = "?service=" + encodeURIComponent(element("console").dataset.service);
const sleep = ms => new Promise(resolve => setTimeout(resolve, ms));

let rfb = null; // set while connected
let hadInput = false;

function showState(text) {
  element("connection").textContent = text;
  element("connection").className = rfb ? "state good" : "state busy";
  for (const controls of element("console").querySelectorAll("fieldset")) controls.disabled = !rfb;
  if (!rfb) element("viewers").textContent = "";
}

function attach(socket, text) {
  const next = new RFB(element("screen"), socket, {shared: true});
  next.scaleViewport = true;
  next.background = "none";
  next.addEventListener("connect", () => {
    rfb = next;
    showState(text);
    if (document.activeElement === document.body) rfb.focus({preventScroll: true});
    showViewers();
  });
}

// connect resolves when the socket has closed, with whether luci had accepted it.
function connect() {
  const socket = new WebSocket("wss://" + location.host + "/console/socket" + query);
  socket.binaryType = "arraybuffer";
  let accepted = false;
  socket.onmessage = message => {
    const notice = JSON.parse(message.data);
    accepted = true;
    element("no-display").hidden = !notice.noDisplay;
    if (notice.connected) attach(socket, notice.text);
    else showState(notice.text);
  };
  return new Promise(resolve => socket.addEventListener("close", () => resolve(accepted)));
}

// A browser hides why a WebSocket was refused, so the page asks whether it may still be shown.
async function isLockedOut() {
  const answer = await fetch(location.href, {headers: automatic}).catch(() => null);
  return answer?.redirected || answer?.status === 403;
}

async function follow() {
  for (let delay = 0; ; await sleep(delay)) {
    const began = performance.now();
    const accepted = await connect();
    const worked = rfb && performance.now() - began > 1000;
    delay = worked ? 0 : Math.min(2 * delay + 250, 4000);
    rfb = null;
    showState(accepted ? "Reconnecting…" : "Waiting: luci or cmand is unreachable, too many pages are open, or a proxy blocks WebSockets");
    if (!accepted && await isLockedOut()) return location.reload();
  }
}

async function showViewers() {
  if (!rfb || document.hidden) return;
  const headers = hadInput ? {} : automatic;
  hadInput = false;
  const viewers = await fetch("/console/viewers" + query, {headers}).then(answer => answer.json()).catch(() => null);
  if (!rfb) return;
  element("viewers").textContent = viewers ? "Viewers: " + viewers.users.join(", ") + "." : "The viewers are unknown.";
  if (!viewers) return;
  element("keymap").hidden = !viewers.keymap;
  element("keymap").querySelector("code").textContent = viewers.keymap ?? "";
}

function press(keysyms) {
  for (const key of keysyms) rfb.sendKey(key, null, true);
  for (const key of [...keysyms].reverse()) rfb.sendKey(key, null, false);
}

const withCtrlAlt = key => [Keys.XK_Control_L, Keys.XK_Alt_L, key];
const combinations = new Map([ // the preselected first one is harmless
  ["Enter", [Keys.XK_Return]], ["Tab", [Keys.XK_Tab]], ["Esc", [Keys.XK_Escape]], ["Backspace", [Keys.XK_BackSpace]],
  ["Ctrl+Alt+Del", withCtrlAlt(Keys.XK_Delete)]]);
for (let n = 1; n <= 12; n++) combinations.set("Ctrl+Alt+F" + n, withCtrlAlt(Keys["XK_F" + n]));
const chosen = element("keys").querySelector("select");
for (const name of combinations.keys()) chosen.add(new Option(name));

element("keys").onsubmit = event => {
  event.preventDefault();
  press(combinations.get(chosen.value));
  rfb.focus();
};

let typed = Promise.resolve(); // orders the texts
element("typing").onsubmit = event => {
  event.preventDefault();
  const input = event.target.querySelector("input"), text = input.value, connection = rfb;
  input.value = "";
  typed = typed.then(async () => {
    element("cut").hidden = true;
    for (const [count, character] of [...text].entries()) {
      if (rfb !== connection) { // the rest of a password must not go to another prompt
        element("cut").textContent = `The connection was interrupted after ${count} of ${text.length} characters. The rest was not typed.`;
        element("cut").hidden = false;
        return;
      }
      const shift = /[A-Z~!@#$%^&*()_+{}|:"<>?]/.test(character) ? [Keys.XK_Shift_L] : [];
      press([...shift, character.charCodeAt(0)]);
      await sleep(40); // the guest's keyboard buffer is small
    }
    rfb?.focus();
  });
};

// noVNC takes every key, including Tab.
element("screen").addEventListener("keydown", event => {
  if (!(event.ctrlKey && event.altKey && event.shiftKey && ["Control", "Alt", "Shift"].includes(event.key))) return;
  event.stopPropagation();
  dispatchEvent(new Event("blur")); // noVNC then releases the pressed keys in the guest
  if (document.fullscreenElement) document.exitFullscreen();
  element("typing").querySelector("input").focus();
}, true);

element("fullscreen").hidden = !document.fullscreenEnabled;
element("fullscreen").onclick = () => element("screen").requestFullscreen().then(() => rfb?.focus());
for (const type of ["keydown", "pointerdown"]) addEventListener(type, () => { hadInput = true; }, true);
setInterval(showViewers, 5000);
follow();
