// Adds `URL` and `URLSearchParams`. `urls.rs` has the native functions, which do all parsing and encoding.
({ resolve, getPart, setPart, parseQuery, formatQuery }) => {
  const PARTS = ["protocol", "username", "password", "host", "hostname", "port", "pathname", "search", "hash"];
  const toText = (value) => String(value).toWellFormed();

  /** Gives its owner's query as pairs, and replaces it. For a URL's `searchParams`, that owner is the URL. */
  const queries = new WeakMap();

  class URLSearchParams {
    constructor(init = "") {
      const entries = typeof init === "object" && !(Symbol.iterator in init) ? Object.entries(init) : init;
      let pairs =
        typeof entries === "object"
          ? Array.from(entries, (pair) => pair.map(toText))
          : parseQuery(toText(entries).replace(/^\?/, ""));
      queries.set(this, { read: () => pairs, write: (changed) => (pairs = changed) });
    }

    get #pairs() {
      return queries.get(this).read();
    }

    set #pairs(pairs) {
      queries.get(this).write(pairs);
    }

    get size() {
      return this.#pairs.length;
    }

    getAll(name) {
      return this.#pairs.filter(([key]) => key === toText(name)).map(([, value]) => value);
    }

    get(name) {
      return this.getAll(name)[0] ?? null;
    }

    has(name, value) {
      return this.getAll(name).some((found) => value === undefined || found === toText(value));
    }

    append(name, value) {
      this.#pairs = [...this.#pairs, [toText(name), toText(value)]];
    }

    delete(name, value) {
      const isMatch = ([key, found]) => key === toText(name) && (value === undefined || found === toText(value));
      this.#pairs = this.#pairs.filter((pair) => !isMatch(pair));
    }

    set(name, value) {
      const first = this.#pairs.findIndex(([key]) => key === toText(name));
      this.delete(name);
      this.#pairs = this.#pairs.toSpliced(first < 0 ? this.size : first, 0, [toText(name), toText(value)]);
    }

    sort() {
      this.#pairs = this.#pairs.toSorted(([one], [other]) => (one > other) - (one < other));
    }

    entries() {
      return this.#pairs.map((pair) => [...pair]).values();
    }

    keys() {
      return this.entries().map(([key]) => key);
    }

    values() {
      return this.entries().map(([, value]) => value);
    }

    forEach(visit) {
      this.#pairs.forEach(([key, value]) => visit(value, key, this));
    }

    [Symbol.iterator]() {
      return this.entries();
    }

    toString() {
      return formatQuery(this.#pairs);
    }
  }

  const hrefOf = (text, base) => resolve(toText(text), base === undefined ? undefined : toText(base));

  class URL {
    #href;
    #searchParams = new URLSearchParams();

    constructor(text, base) {
      this.href = hrefOf(text, base) ?? text;
      queries.set(this.#searchParams, {
        read: () => parseQuery(this.search.slice(1)),
        write: (pairs) => (this.search = formatQuery(pairs)),
      });
    }

    static canParse(text, base) {
      return hrefOf(text, base) !== undefined;
    }

    static {
      for (const part of PARTS) {
        Object.defineProperty(URL.prototype, part, {
          get() {
            return getPart(this.#href, part);
          },
          set(value) {
            this.#href = setPart(this.#href, part, toText(value));
          },
        });
      }
    }

    get href() {
      return this.#href;
    }

    set href(text) {
      const href = hrefOf(text);
      if (href === undefined) {
        throw new TypeError("Invalid URL");
      }
      this.#href = href;
    }

    get origin() {
      return getPart(this.#href, "origin");
    }

    get searchParams() {
      return this.#searchParams;
    }

    toString() {
      return this.#href;
    }

    toJSON() {
      return this.#href;
    }
  }

  Object.assign(globalThis, { URL, URLSearchParams });
};
