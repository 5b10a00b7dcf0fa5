//! A switch that a bank's owners set without coordination.

/// The choice that is in force, with the `T` that came with it. Without any choice, the switch is off.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub struct OwnerSwitch<T = ()>(Option<Choice<T>>);

/// The greatest is in force: that of the highest round, and within one round, the one that turns the switch off.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Choice<T> {
    round: u32,
    is_off: bool,
    detail: T,
}

impl<T> Default for OwnerSwitch<T> {
    fn default() -> Self {
        Self(None)
    }
}

impl<T: Copy + Ord> OwnerSwitch<T> {
    pub(super) fn add(&mut self, round: u32, on: bool, detail: T) {
        self.0 = self.0.max(Some(Choice { round, is_off: !on, detail }));
    }

    pub fn is_on(self) -> bool {
        self.0.is_some_and(|choice| !choice.is_off)
    }

    pub fn was_switched(self) -> bool {
        self.0.is_some()
    }

    pub(super) fn detail(self) -> Option<T> {
        self.0.map(|choice| choice.detail)
    }

    /// The round of a choice that overrides the one in force.
    pub(super) fn next_round(self) -> u32 {
        self.0.map_or(0, |choice| choice.round).saturating_add(1)
    }
}
