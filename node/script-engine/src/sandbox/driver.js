// Evaluates to the functions by which `sandbox.rs` drives a script.
({ began, returned, threw, warned }, { callsText, resultText }) => {
  const MAX_INPUTS = 16;
  const MAX_INPUT_LENGTH = 200;
  const GeneratorFunction = function* () {}.constructor;
  let script;

  /** The first strings and numbers among a routine's options. */
  function inputsOf(options) {
    const values = typeof options === "object" ? Object.values(options ?? {}).flat() : [options];
    const plain = values.filter((value) => ["string", "number", "bigint"].includes(typeof value));
    return plain.slice(0, MAX_INPUTS).map((value) => String(value).slice(0, MAX_INPUT_LENGTH).toWellFormed());
  }

  return {
    define(position, callName, name, load) {
      const routine = load((text) => warned(position, String(text).toWellFormed()));
      if (!(routine instanceof GeneratorFunction)) {
        throw new TypeError(`${name} is not a generator function`);
      }
      globalThis[callName] = function* (options = {}) {
        began(position, inputsOf(options));
        try {
          const value = yield* routine(options);
          returned(position);
          return value;
        } catch (error) {
          threw(position, String(error).toWellFormed());
          throw error;
        }
      };
    },
    start(body) {
      script = body();
    },
    next(results) {
      const { done, value } = script.next(results);
      return { done, text: done ? resultText(value) : callsText(value) };
    },
  };
};
