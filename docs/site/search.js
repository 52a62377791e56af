// Readers paste flags and error messages into the search. So a result must contain all words, except those of a question
// such as "how do I", and `-` and `:` are not operators.
window.__search = {
  transform: (query) =>
    (query.match(/\w+/g) ?? [])
      .filter((word) => !/^(how|do|i|my|our|we)$/i.test(word))
      .map((word) => `+${word}`)
      .join(" "),
};
