// Evaluates to the functions by which `sandbox.rs` drives a script.
(began, returned, threw, warned) => {
  const GeneratorFunction = function* () {}.constructor;
  const { stringify } = JSON;
  const textOf = (value) => (typeof value === "string" ? value : (stringify(value) ?? "")).toWellFormed();
  Math.random = () => {
    throw new Error("a script has no randomness");
  };
  let script;

  return {
    define(position, callName, name, code) {
      const warn = (text) => warned(position, String(text).toWellFormed());
      // The inner function lets the code declare a `warn` of its own.
      const routine = new Function("warn", `return (() => {${code}\n;return ${name};})();`)(warn);
      if (!(routine instanceof GeneratorFunction)) {
        throw new TypeError(`${name} is not a generator function`);
      }
      globalThis[callName] = function* (options = {}) {
        began(position);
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
    start(code) {
      script = new GeneratorFunction(code)();
    },
    next(results) {
      const { done, value } = script.next(results);
      if (value?.[Symbol.toStringTag] === "Generator") {
        throw new TypeError("call a routine with yield*");
      }
      if (value instanceof Promise) {
        throw new TypeError("a script cannot await or import: call tools with yield");
      }
      return { done, text: done ? textOf(value) : (stringify(value) ?? "null") };
    },
  };
};
