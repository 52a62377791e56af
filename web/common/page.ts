// The language, the theme and the header of all pages.
import "./style.css";

// Returns a setting from the query of the address, or else from the user's last visit.
function setting(name: string): string | null {
  const fromAddress = new URLSearchParams(location.search).get(name);
  try {
    return fromAddress ?? localStorage.getItem(`quorate-${name}`);
  } catch {
    return fromAddress; // The browser forbids storage.
  }
}

function storeSetting(name: string, value: string) {
  const address = new URL(location.href);
  address.searchParams.set(name, value);
  history.replaceState(history.state, "", address);
  try {
    localStorage.setItem(`quorate-${name}`, value);
  } catch {
    // The browser forbids storage. The address still contains the setting.
  }
}

const root = document.documentElement;
const isChinese = (setting("lang") ?? navigator.language).startsWith("zh");
root.lang = isChinese ? "zh-CN" : "en";
root.dataset.theme =
  setting("theme") ?? (matchMedia("(prefers-color-scheme: dark)").matches ? "dark" : "light");

// Returns the text in the user's language. Every text that a page shows passes through this function.
export function say(english: string, chinese: string): string {
  return isChinese ? chinese : english;
}

export type Child = Node | string | false | null | undefined;
type Attributes = Record<string, string | number | boolean | undefined | ((event: never) => unknown)>;

function fill<T extends Element>(element: T, attributes: Attributes, children: Child[]): T {
  for (const [name, value] of Object.entries(attributes)) {
    if (typeof value === "function") {
      element.addEventListener(name.slice("on".length), value as EventListener);
    } else if (value !== false && value !== undefined) {
      element.setAttribute(name, value === true ? "" : String(value));
    }
  }
  element.append(...children.filter((child): child is Node | string => Boolean(child)));
  return element;
}

// Creates an HTML element. A function in `attributes`, such as `onclick`, becomes an event listener. A string in
// `children` becomes a text node, so keys and values cannot inject markup.
export function html<Tag extends keyof HTMLElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: Child[]
) {
  return fill(document.createElement(tag), attributes, children);
}

// Creates an SVG element in the same way as html().
export function svg<Tag extends keyof SVGElementTagNameMap>(
  tag: Tag,
  attributes: Attributes = {},
  ...children: Child[]
) {
  return fill(document.createElementNS("http://www.w3.org/2000/svg", tag), attributes, children);
}

// Returns which of the colours --t0 to --t5 a term has.
export function numberOfColor(term: number): number {
  return term === 0 ? 0 : ((term - 1) % 5) + 1;
}

export type Colors = Record<string, string>;

// Returns the colours of style.css by their names, for drawing on this canvas.
export function colorsOf(canvas: HTMLCanvasElement): Colors {
  const style = getComputedStyle(canvas);
  const ofTerms = [0, 1, 2, 3, 4, 5].flatMap((number) => [`t${number}`, `on${number}`]);
  const names = ["ink", "muted", "line", "paper", "fault", "error", ...ofTerms];
  return Object.fromEntries(names.map((name) => [name, style.getPropertyValue(`--${name}`).trim()]));
}

// Returns the CSS class that sets the variables --c and --on to the colours of a term.
export function classOfTerm(term: number): string {
  return `c${numberOfColor(term)}`;
}

// Returns the header of a page. When the user changes the theme, the window receives a `themechange` event. When the
// user changes the language, the page is loaded again.
export function header(navigation: Child[], ...controls: Child[]): HTMLElement {
  const nameOfOtherTheme = () => (root.dataset.theme === "dark" ? say("Light", "浅色") : say("Dark", "深色"));
  const theme = html("button", { class: "bare", onclick: changeTheme }, nameOfOtherTheme());
  function changeTheme() {
    root.dataset.theme = root.dataset.theme === "dark" ? "light" : "dark";
    storeSetting("theme", root.dataset.theme);
    theme.textContent = nameOfOtherTheme();
    dispatchEvent(new Event("themechange"));
  }
  function changeLanguage() {
    storeSetting("lang", isChinese ? "en" : "zh");
    location.reload();
  }
  return html(
    "header",
    {},
    html("span", { class: "name" }, "Quorate"),
    html("nav", {}, ...navigation),
    ...controls,
    html(
      "button",
      { class: "bare", lang: say("zh-CN", "en"), onclick: changeLanguage },
      say("中文", "English"),
    ),
    theme,
  );
}
