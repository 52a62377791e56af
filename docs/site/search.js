// Readers paste flags and error messages into the search. The theme would read their `-` and `:` as operators.
window.__search = {
  transform: (query) => (query.match(/[\p{L}\d_]+(\.\w+)*/gu) ?? []).map((word) => `${word}*`).join(" "),
};
