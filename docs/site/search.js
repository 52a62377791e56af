// Readers paste flags and error messages into the search. So a result must contain all words, and `-` and `:` are not
// operators.
window.__search = {
  transform: (query) => (query.match(/\w+/g) ?? []).map((word) => `+${word}`).join(" "),
};
