// The site's search ranks by single words, so a whole line of the log may find another message first.
// This puts the messages that the line contains above its results. In a message, "..." is any text.

function contains(line, message) {
  let at = 0;
  return message.split("...").every((piece) => (at = line.indexOf(piece.trim(), at)) >= 0);
}

// tools/site makes a heading of each row of messages, and lists their pages in MESSAGE_PAGES.
async function loadMessages() {
  const index = await (await fetch(new URL("search/search_index.json", __md_scope))).json();
  return index.docs
    .filter((section) => MESSAGE_PAGES.some((page) => section.location.startsWith(`${page}#`)))
    .flatMap((section) =>
      [...new DOMParser().parseFromString(section.title, "text/html").querySelectorAll("code")].map(
        (code) => ({ text: code.textContent, section })))
    .sort((a, b) => b.text.length - a.text.length);
}

const list = document.createElement("div");
let messages;

async function showMessages(line) {
  messages ??= loadMessages();
  const found = (await messages).filter((message) => contains(line, message.text));
  list.innerHTML = [...new Set(found.map((message) => message.section))].map((section) => `
    <a class="md-search-result__link" href="${new URL(section.location, __md_scope)}">
      <article class="md-search-result__article md-typeset"><h2>${section.title}</h2>${section.text}</article>
    </a>`).join("");
}

// The theme sends each query to a worker. That would read "--append" as "without append", and
// "error:" as the name of a field.
const QUERY = 2;
const post = Worker.prototype.postMessage;

Worker.prototype.postMessage = function (message) {
  if (message.type === QUERY) {
    showMessages(message.data);
    message = { ...message, data: message.data.replace(/(^|\s)[-+]+|[:^~*]/g, " ").trim() };
  }
  post.call(this, message);
};
document.querySelector(".md-search-result__meta").after(list);
