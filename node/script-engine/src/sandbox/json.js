// Makes JSON exact, so that a value which a script passes from one tool to the next arrives unchanged. Evaluates to the
// functions that write a script's calls and its result. `json.rs` has the native functions, and explains the spellings.
/* global URLSearchParams -- from urls.js */
({ restore, spellingOf }) => {
  const { parse, stringify, rawJSON } = JSON;
  const ROUNDED = "may have been rounded. Keep a number of this size as a string or a BigInt";

  /** For an object or an array: the spellings of its numbers, by key, where they differ from `spellingOf`. */
  const ownSpellings = new WeakMap();
  /** For a parsed object with keys such as "2024": all its keys, in the order of its text. */
  const keyOrders = new WeakMap();
  /** By their text, so that equal ones are identical. */
  const longDecimals = new Map();
  /** The results of the script's own `JSON.stringify` that lack a value, each with that problem. */
  const inexactTexts = new Map();

  /** A number with more digits than a float has. It computes as that float, and is written with all its digits. */
  class LongDecimal extends Number {
    #text;

    constructor(text) {
      super(text);
      this.#text = text;
    }

    toString() {
      return this.#text;
    }
  }

  const keep = {
    bigInteger(holder, key, text) {
      holder[key] = BigInt(text);
    },
    longDecimal(holder, key, text) {
      holder[key] = longDecimals.getOrInsertComputed(text, () => new LongDecimal(text));
    },
    spelling(holder, key, text) {
      ownSpellings.getOrInsertComputed(holder, () => new Map()).set(String(key), text);
    },
    order(object, keys) {
      keyOrders.set(object, keys);
    },
  };

  function parseExactly(text) {
    const root = { "": parse(text) };
    if (text.isWellFormed()) {
      restore(text, root, keep);
    }
    return root[""];
  }

  JSON.parse = (text, reviver) => {
    if (typeof reviver !== "function") {
      return parseExactly(String(text));
    }
    return parse(text, function (key, value, context) {
      const isExactNumber = typeof value === "number" && context.source !== undefined;
      return reviver.call(this, key, isExactNumber ? parseExactly(context.source) : value, context);
    });
  };

  /** Gives `copy` what is kept about `original`. */
  function inherit(copy, original) {
    for (const table of [ownSpellings, keyOrders]) {
      if (table.has(original)) {
        table.set(copy, table.get(original));
      }
    }
    return copy;
  }

  /** A view of an object that lists `keys` first. */
  function inOrder(object, keys) {
    const ordered = new Set([...keys.filter((key) => Object.hasOwn(object, key)), ...Reflect.ownKeys(object)]);
    return inherit(new Proxy(object, { ownKeys: () => [...ordered] }), object);
  }

  function encodeNumber(holder, key, value, complain) {
    const own = ownSpellings.get(holder)?.get(key);
    const text = own !== undefined && Object.is(Number(own), value) ? own : spellingOf(value);
    if (text !== undefined) {
      return rawJSON(text);
    }
    if (!Number.isFinite(value)) {
      complain(`is ${value}`);
      return String(value);
    }
    if (Math.abs(value) > Number.MAX_SAFE_INTEGER) {
      complain(`is ${value}, which ${ROUNDED}`);
    }
    return value;
  }

  function encodeObject(value, complain) {
    if (Array.isArray(value)) {
      return value;
    }
    if (value instanceof LongDecimal) {
      return rawJSON(String(value));
    }
    if (value[Symbol.toStringTag] === "Generator") {
      throw new TypeError("a generator does nothing by itself: call a routine with yield*");
    }
    if (value instanceof Promise) {
      throw new TypeError("a script cannot await or import: call tools with yield");
    }
    if (value instanceof Map) {
      return inOrder(Object.fromEntries(value), Array.from(value.keys(), String));
    }
    if (value instanceof Error || value instanceof RegExp || value instanceof URLSearchParams) {
      return String(value);
    }
    if (Symbol.iterator in value && !(value instanceof String)) {
      return Array.from(value);
    }
    if (value instanceof ArrayBuffer) {
      complain("is binary data");
    }
    return keyOrders.has(value) ? inOrder(value, keyOrders.get(value)) : value;
  }

  /** What `stringify` has to write for a value. `complain` is told if that is not the value itself. */
  function encode(holder, key, value, complain) {
    switch (typeof value) {
      case "number":
        return encodeNumber(holder, key, value, complain);
      case "bigint":
        return rawJSON(String(value));
      case "function":
      case "symbol":
        complain(`is a ${typeof value}`);
        return value;
      case "undefined":
        // An object leaves out an optional argument, but a list would get null.
        if (Array.isArray(holder)) {
          complain("is undefined");
        }
        return value;
      case "object":
        if (value === null && holder[key] instanceof Date) {
          complain("is an invalid date");
        }
        return value === null ? value : encodeObject(value, complain);
      default:
        return value;
    }
  }

  const nameOf = (holder, key) => (Array.isArray(holder) ? `item ${key} of a list` : stringify(key));

  function stringifyExactly(root, replacer, space) {
    // A list of keys would have to be applied after `encode`. Without that, a BigInt throws, so nothing is lost unseen.
    if (Array.isArray(replacer)) {
      return stringify(root, replacer, space);
    }
    let firstProblem;
    function replace(key, value) {
      const replaced = typeof replacer === "function" ? replacer.call(this, key, value) : value;
      return encode(this, key, replaced, (problem) => (firstProblem ??= `${nameOf(this, key)} ${problem}`));
    }
    const text = stringify(root, replace, space);
    // The text may be only for the model, so the script stops only if a call gets it.
    if (text !== undefined && firstProblem) {
      inexactTexts.set(text, firstProblem);
    }
    return text;
  }
  JSON.stringify = stringifyExactly;

  function checkText(text, complain) {
    if (!text.isWellFormed()) {
      complain("has half of a Unicode character, such as an emoji. Cut text with [...text].slice(0, n).join('')");
    }
    for (const [inexact, problem] of inexactTexts) {
      if (text.includes(inexact)) {
        complain(`has JSON in which ${problem}`);
      }
    }
  }

  /** The JSON of one call. Throws if a value in it would not arrive unchanged. */
  function callText(call) {
    return stringify(call ?? null, function (key, value) {
      const complain = (problem) => {
        throw new TypeError(`${call?.[0]} was not called: ${nameOf(this, key)} ${problem}`.toWellFormed());
      };
      checkText(key, complain);
      if (typeof value === "string") {
        checkText(value, complain);
      }
      return encode(this, key, value, complain);
    });
  }

  globalThis.structuredClone = function clone(value) {
    if (typeof value !== "object" || value === null || value instanceof LongDecimal) {
      return value;
    }
    if (value instanceof Map || value instanceof Set) {
      return new value.constructor(Array.from(value, (entry) => clone(entry)));
    }
    if (value instanceof Date || value instanceof RegExp || ArrayBuffer.isView(value)) {
      return new value.constructor(value);
    }
    if (Array.isArray(value)) {
      return inherit(Array.from(value, (item) => clone(item)), value);
    }
    return inherit(Object.fromEntries(Object.entries(value).map(([key, field]) => [key, clone(field)])), value);
  };

  return {
    callsText(calls) {
      // Anything else is malformed, which the daemon reports, unless it is a generator or a promise.
      return Array.isArray(calls) ? `[${Array.from(calls, callText).join()}]` : stringifyExactly(calls);
    },
    resultText(value) {
      return (typeof value === "string" ? value : stringifyExactly(value))?.toWellFormed();
    },
  };
};
