// Asks luci every second whether the page is still current, and says so if it is not. luci.js updates live pages.
"use strict";

const automatic = {"Luci-Refresh": "1"}; // such a request does not prolong the session
const patience = 6000; // in milliseconds
let update = null; // loads the page again; set by luci.js
let confirmed = new Date(), submitted = 0, left = 0, ended = false;

function showAge() {
  const main = document.getElementById("main"), notice = document.getElementById("lost");
  const lost = ended || Date.now() - confirmed > patience;
  document.body.classList.toggle("lost", lost);
  notice.hidden = !lost;
  const since = confirmed.toLocaleString([], {timeZoneName: "short"});
  const text = !lost ? "" : `This page is not current since ${since}. ` +
    (ended ? "Your session has ended. Submit the form to log in and keep what you have typed." : "luci cannot be reached, or cannot show the page. Trying again…");
  if (notice.textContent !== text) notice.textContent = text;
  if (!lost || !update) return;
  for (const verdict of main.querySelectorAll("[data-verdict]")) verdict.remove();
  main.dataset.seen = ""; // the next answer loads the page again
}

async function check() {
  const main = document.getElementById("main"), page = main.dataset.page;
  const answer = await fetch("/seen?page=" + encodeURIComponent(page), {headers: automatic, signal: AbortSignal.timeout(patience / 2)});
  const loggedOut = answer.status === 401;
  ended = answer.status === 403;
  if (loggedOut || ended && !main.querySelector("[data-editor]")) {
    main.replaceChildren();
    if (Date.now() - left < patience) return; // that would abort the navigation, such as the logout itself
    return location.replace("/login?to=" + encodeURIComponent(page));
  }
  if (!answer.ok) return;
  if (await answer.text() !== main.dataset.seen) await update?.();
  confirmed = new Date();
}

addEventListener("beforeunload", () => { left = Date.now(); });

// An update between the clicks of a double click would make the second one a new request.
addEventListener("submit", () => { submitted = Date.now(); });
const submitting = () => Date.now() - submitted < 1000;

async function watch() {
  await check().catch(() => {}); // showAge reports a failure that lasts
  showAge();
  setTimeout(watch, 1000);
}

setInterval(showAge, 1000);
setTimeout(watch, 300);
