// Changes elements only if their content differs, because the page is rendered in every frame.
import type { Child } from "../common/page";

export function setText(element: Element, text: string) {
  const node = element.firstChild ?? element.appendChild(new Text());
  if (node.nodeValue !== text) {
    node.nodeValue = text;
  }
}

export function setAttribute(element: Element, name: string, value: string) {
  if (element.getAttribute(name) !== value) {
    element.setAttribute(name, value);
  }
}

const inputsOfElements = new WeakMap<Element, unknown[]>();

// Replaces the children of an element if one of the inputs has changed since the last call.
export function setChildren(element: Element, inputs: unknown[], create: () => Child[]) {
  const old = inputsOfElements.get(element);
  if (old?.length !== inputs.length || inputs.some((input, i) => input !== old[i])) {
    inputsOfElements.set(element, inputs);
    element.replaceChildren(...create().filter((child): child is Node | string => Boolean(child)));
  }
}

const keysOfElements = new WeakMap<Element, unknown>();

// Gives an element one child for each key. Keeps the children whose keys remain, so that the browser does not lay them
// out again. Requires: the remaining keys have the same order as before.
export function setKeyedChildren<Key>(element: Element, keys: Key[], create: (key: Key) => Element) {
  [...element.children].forEach((child) => keys.includes(keysOfElements.get(child) as Key) || child.remove());
  let next = element.firstElementChild;
  for (const key of keys) {
    if (next && keysOfElements.get(next) === key) {
      next = next.nextElementSibling;
    } else {
      keysOfElements.set(element.insertBefore(create(key), next), key);
    }
  }
}
