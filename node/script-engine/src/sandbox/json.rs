//! Finds what `JSON.parse` has lost of a text: the digits of its numbers, and the order of its keys. `json.js` keeps both
//! with the parsed value, and writes them out again.
//!
//! A number such as `1.0` has to stay a primitive, and keep its spelling when a script moves it into another object. So
//! spellings are kept by value. QuickJS stores a number as an integer or as a float, and only floats are looked up. That
//! keeps a script's own `1` apart from a tool's `1.0`.

use std::{cell::RefCell, collections::HashMap, rc::Rc};

use hashlink::LinkedHashMap;
use rquickjs::{Ctx, Function, IntoAtom, IntoJs, Object, Value};
use serde_json::value::RawValue;

/// Bounds the table, which is outside the script's heap. Further spellings are kept within that heap.
const MAX_SPELLINGS: usize = 1 << 20;
const MAX_SAFE_INTEGER: f64 = ((1_u64 << 53) - 1) as f64;

/// The first spelling of each parsed float, by its bits.
#[derive(Clone, Default)]
struct Spellings(Rc<RefCell<HashMap<u64, String>>>);

impl Spellings {
    /// Returns whether `text` is now the spelling of `value`.
    fn add(&self, value: f64, text: &str) -> bool {
        let mut spellings = self.0.borrow_mut();
        if spellings.len() < MAX_SPELLINGS {
            spellings.entry(value.to_bits()).or_insert_with(|| text.to_owned());
        }
        spellings.get(&value.to_bits()).is_some_and(|known| known == text)
    }

    fn of(&self, value: &Value<'_>) -> Option<String> {
        self.0.borrow().get(&value.as_float()?.to_bits()).cloned()
    }
}

/// The native functions of `json.js`.
pub(super) fn functions<'js>(ctx: &Ctx<'js>) -> rquickjs::Result<Object<'js>> {
    let spellings = Spellings::default();
    let known = spellings.clone();
    let spelling_of = move |value: Value<'js>| known.of(&value);
    let restore = move |text: String, root: Object<'js>, keep: Object<'js>| {
        let Ok(source) = serde_json::from_str::<&RawValue>(&text) else { return Ok(()) };
        Restorer { spellings: &spellings, keep }.restore(source.get(), &root, "")
    };
    let functions = Object::new(ctx.clone())?;
    functions.set("spellingOf", Function::new(ctx.clone(), spelling_of)?)?;
    functions.set("restore", Function::new(ctx.clone(), restore)?)?;
    Ok(functions)
}

/// Walks a text beside its parsed value.
struct Restorer<'a, 'js> {
    spellings: &'a Spellings,
    /// The functions by which `json.js` keeps what is found.
    keep: Object<'js>,
}

impl<'js> Restorer<'_, 'js> {
    /// `source` is the text of `holder[key]`.
    fn restore<K>(&self, source: &str, holder: &Object<'js>, key: K) -> rquickjs::Result<()>
    where
        K: IntoAtom<'js> + IntoJs<'js>,
    {
        match source.as_bytes().first() {
            Some(b'{') => self.restore_fields(source, &holder.get(key)?),
            Some(b'[') => self.restore_items(source, &holder.get(key)?),
            Some(b'-' | b'0'..=b'9') => self.restore_number(source, holder, key),
            _ => Ok(()),
        }
    }

    fn restore_fields(&self, source: &str, object: &Object<'js>) -> rquickjs::Result<()> {
        // This fails only for a key with half a character. No call can carry that object.
        let fields: LinkedHashMap<String, &RawValue> = serde_json::from_str(source).unwrap_or_default();
        // JavaScript moves the keys that are array indexes to the front, and sorts them.
        if fields.keys().any(|key| key.parse::<u32>().is_ok()) {
            let keys = Vec::from_iter(fields.keys().map(String::as_str));
            self.keep.get::<_, Function>("order")?.call::<_, ()>((object.clone(), keys))?;
        }
        fields.iter().try_for_each(|(key, value)| self.restore(value.get(), object, key.as_str()))
    }

    fn restore_items(&self, source: &str, array: &Object<'js>) -> rquickjs::Result<()> {
        let items: Vec<&RawValue> = serde_json::from_str(source).unwrap_or_default();
        (0_u32..).zip(items).try_for_each(|(index, item)| self.restore(item.get(), array, index))
    }

    fn restore_number<K>(&self, text: &str, holder: &Object<'js>, key: K) -> rquickjs::Result<()>
    where
        K: IntoAtom<'js> + IntoJs<'js>,
    {
        // QuickJS has parsed every number as a float.
        if let Ok(integer) = text.parse::<i32>()
            && text != "-0"
        {
            return holder.set(key, integer);
        }
        let value: f64 = text.parse().unwrap_or(f64::NAN);
        let is_integer = !text.contains(['.', 'e', 'E']);
        let keep = if is_integer && value.abs() > MAX_SAFE_INTEGER {
            "bigInteger"
        } else if !value.is_finite() || !significant_digits(text).eq(significant_digits(&format!("{value:e}"))) {
            "longDecimal"
        } else if self.spellings.add(value, text) {
            return Ok(());
        } else {
            "spelling"
        };
        self.keep.get::<_, Function>(keep)?.call((holder.clone(), key, text))
    }
}

fn significant_digits(number: &str) -> impl Iterator<Item = char> {
    let mantissa = number.split(['e', 'E']).next().unwrap_or(number);
    mantissa.trim_matches(['-', '0', '.']).chars().filter(char::is_ascii_digit)
}
