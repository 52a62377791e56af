// The one dialog of the page. It shows a menu of actions, or a part of the core's code.
import { type Child, html, say } from "../common/page";

export const dialog = html("dialog", { "aria-labelledby": "dialog-title" });
dialog.addEventListener("click", (event) => event.target === dialog && dialog.close());

// Opens the dialog in the middle of the window, or beside the element `near`.
export function openDialog(title: string, content: Child[], near?: Element) {
  const close = html("button", { class: "bare", onclick: () => dialog.close() }, say("Close", "关闭"));
  dialog.replaceChildren(html("div", {}, html("h2", { id: "dialog-title" }, title), ...content, close));
  dialog.className = near ? "menu" : "code";
  dialog.showModal();
  const box = near?.getBoundingClientRect();
  const fit = (position: number, room: number) => `${Math.max(8, Math.min(position, room - 8))}px`;
  dialog.style.left = box ? fit(box.x + box.width / 2 + 24, innerWidth - dialog.offsetWidth) : "";
  dialog.style.top = box ? fit(box.y + box.height / 2, innerHeight - dialog.offsetHeight) : "";
}
