//! Delta encoding of ascending numbers with counts, about two bytes per entry. Each gap is a varint whose lowest bit
//! says whether a count other than 1 follows.

/// Appends `number`, which is above `last`, with its count, at least 1. The first of a list has `last` = `None`.
pub(super) fn push(bytes: &mut Vec<u8>, last: Option<u32>, number: u32, count: u32) {
    let gap = u64::from(number) - last.map_or(0, |last| u64::from(last) + 1);
    varint(bytes, gap << 1 | u64::from(count != 1));
    if count != 1 {
        varint(bytes, u64::from(count));
    }
}

fn varint(bytes: &mut Vec<u8>, mut value: u64) {
    while value >= 0x80 {
        bytes.push(value as u8 | 0x80);
        value >>= 7;
    }
    bytes.push(value as u8);
}

/// Decodes a list written by [`push`]. Stops early on truncated input.
#[derive(Clone)]
pub(super) struct Unpack<'a> {
    bytes: &'a [u8],
    next: u64,
}

impl<'a> Unpack<'a> {
    pub(super) fn new(bytes: &'a [u8]) -> Self {
        Unpack { bytes, next: 0 }
    }

    /// Decodes the continuation of a list. The first gap is relative to `next`, one past the previous number.
    pub(super) fn behind(bytes: &'a [u8], next: u64) -> Self {
        Unpack { bytes, next }
    }

    /// Calls `take` with each number and count until it returns false. For long lists: avoids an unpredictable branch
    /// on whether a count follows.
    #[inline(always)]
    pub(super) fn each(mut self, mut take: impl FnMut(u32, u32) -> bool) {
        while let [head, second, ..] = *self.bytes {
            let has_count = head & 1 == 1;
            let count = if has_count { second } else { 1 };
            let Ok(number) = u32::try_from(self.next + u64::from(head >> 1)) else { return };
            if head < 0x80 && (1..0x80).contains(&count) {
                self.next = u64::from(number) + 1;
                self.bytes = self.bytes.get(1 + usize::from(has_count)..).unwrap_or_default();
                if !take(number, u32::from(count)) {
                    return;
                }
            } else if !self.next().is_some_and(|(number, count)| take(number, count)) {
                return;
            }
        }
        self.all(|(number, count)| take(number, count));
    }

    /// Calls `take` with each number below `end` and its count, and keeps the rest. For the lists of rare terms, whose
    /// gaps take one or two bytes at random: neither that nor a count causes a branch.
    #[inline(always)]
    pub(super) fn each_below(&mut self, end: u64, mut take: impl FnMut(u32, u32)) {
        let mut rest = self.clone();
        while let Some((number, count)) = rest.next_short().or_else(|| rest.next())
            && u64::from(number) < end
        {
            take(number, count);
            *self = rest.clone();
        }
    }

    /// The next entry, if its gap has at most two bytes and its count one.
    #[inline(always)]
    fn next_short(&mut self) -> Option<(u32, u32)> {
        let word = u32::from_le_bytes(*self.bytes.first_chunk()?);
        let (is_long, has_count) = ((word >> 7) & 1, word & 1);
        let head = (word & 0x7f) | ((word >> 1) & 0x3f80 & is_long.wrapping_neg());
        let count = ((word >> (8 << is_long)) & 0xff & has_count.wrapping_neg()) | (has_count ^ 1);
        let number = u32::try_from(self.next + u64::from(head >> 1)).ok()?;
        if word & 0x8080 == 0x8080 || !(1..0x80).contains(&count) {
            return None;
        }
        (self.bytes, self.next) = (&self.bytes[(1 + is_long + has_count) as usize..], u64::from(number) + 1);
        Some((number, count))
    }

    #[inline(always)]
    fn varint(&mut self) -> Option<u64> {
        // Most gaps and nearly all counts take one byte.
        let (&first, rest) = self.bytes.split_first()?;
        self.bytes = rest;
        if first < 0x80 { Some(u64::from(first)) } else { self.varint_from(first) }
    }

    /// The rest of a varint that has more than one byte.
    fn varint_from(&mut self, first: u8) -> Option<u64> {
        let mut value = u64::from(first & 0x7f);
        let mut shift = 7;
        while let Some((&byte, rest)) = self.bytes.split_first() {
            self.bytes = rest;
            value |= u64::from(byte & 0x7f) << shift;
            if byte < 0x80 || shift > 49 {
                return Some(value);
            }
            shift += 7;
        }
        None
    }
}

impl Iterator for Unpack<'_> {
    type Item = (u32, u32);

    #[inline(always)]
    fn next(&mut self) -> Option<(u32, u32)> {
        let head = self.varint()?;
        // Reject a corrupt count of 0, which would make a visited document look unvisited.
        let count = if head & 1 == 1 { self.varint().filter(|count| *count > 0)? } else { 1 };
        let number = self.next.checked_add(head >> 1)?;
        self.next = number.checked_add(1)?;
        Some((u32::try_from(number).ok()?, u32::try_from(count).ok()?))
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn what_was_packed_is_read_again(numbers in proptest::collection::btree_map(0u32.., 1u32.., 0..50)) {
            let mut bytes = Vec::new();
            let mut last = None;
            for (&number, &count) in &numbers {
                push(&mut bytes, last, number, count);
                last = Some(number);
            }
            let read: Vec<(u32, u32)> = Unpack::new(&bytes).collect();
            proptest::prop_assert_eq!(read, numbers.into_iter().collect::<Vec<_>>());
        }

        #[test]
        fn both_ways_of_reading_say_the_same_of_any_bytes(bytes in proptest::collection::vec(0u8..0x84, 0..60), enough in 0usize..40) {
            let mut read = Vec::new();
            Unpack::new(&bytes).each(|number, count| {
                read.push((number, count));
                read.len() <= enough
            });
            proptest::prop_assert_eq!(read, Unpack::new(&bytes).take(enough + 1).collect::<Vec<_>>());
        }

        #[test]
        fn reading_in_windows_says_the_same_of_any_bytes(bytes in proptest::collection::vec(0u8..0x90, 0..60), window in 1usize..3000) {
            let (mut read, mut list) = (Vec::new(), Unpack::new(&bytes));
            for end in (0..30_000).step_by(window).chain([u64::MAX]) {
                let before = read.len();
                list.each_below(end, |number, count| read.push((number, count)));
                proptest::prop_assert!(read[before..].iter().all(|(number, _)| u64::from(*number) < end));
            }
            proptest::prop_assert_eq!(read, Unpack::new(&bytes).collect::<Vec<_>>());
        }

        #[test]
        fn no_bytes_make_a_count_of_nothing(bytes in proptest::collection::vec(0u8..4, 0..40)) {
            proptest::prop_assert!(Unpack::new(&bytes).all(|(_, count)| count > 0));
        }

        #[test]
        fn any_bytes_end(bytes in proptest::collection::vec(proptest::num::u8::ANY, 0..40)) {
            proptest::prop_assert!(Unpack::new(&bytes).count() <= bytes.len());
        }
    }
}
