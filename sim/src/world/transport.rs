//! The simulated transport: dial retries and timeouts, handshakes, keep-alives and TCP retransmission.
//!
//! The ping interval and the dial timeout are shared with the daemon. TCP timers follow Linux ([`crate::link`]). The
//! handshake's round trips were measured on real connections; see [`Dialler::knock`].
//!
//! No type here calls a node's state machine. A method whose outcome a node must hear of returns it to the caller.

mod backlog;
mod dialler;
mod keep_alive;
mod network;
mod requests;

pub(crate) use self::dialler::up_since_ms;
pub(super) use self::{
    dialler::{Dial, Dialler, Handshake},
    keep_alive::KeepAlive,
    network::{Arrival, Delivery, Network},
};

#[cfg(test)]
mod tests {
    use crate::{
        fact::Fact,
        link::Link,
        world::{World, WorldConfig},
    };

    /// Two connected nodes that share a bank.
    fn pair(seed: u64) -> World {
        let link = Link { latency_ms: 50, jitter_ms: 10, ..Link::default() };
        let mut world = World::new(WorldConfig { seed, link, tells_facts: true, ..WorldConfig::default() });
        world.open_bank(0, 0..2);
        world.introduce(1, 0);
        assert!(world.run_until(1_000, |world| sees(world, 0) && sees(world, 1)), "they meet");
        world
    }

    /// Whether node `n` considers the other node connected.
    fn sees(world: &World, n: usize) -> bool {
        world.node(n).peers().get(&world.author(1 - n)).is_some_and(|peer| peer.connected)
    }

    fn connected(world: &mut World) -> usize {
        let mut facts = Vec::new();
        world.take_facts(&mut facts);
        facts.iter().filter(|fact| matches!(fact, Fact::Connected { .. })).count()
    }

    #[test]
    fn who_dials_has_a_session_after_three_round_trips_and_the_other_half_a_one_later() {
        let link = Link { latency_ms: 50, jitter_ms: 0, ..Link::default() };
        let mut world = World::new(WorldConfig { seed: 1, link, ..WorldConfig::default() });
        world.open_bank(0, 0..2);
        world.introduce(1, 0);
        assert!(world.run_until(1_000, |world| sees(world, 1)));
        assert_eq!((world.now_ms(), sees(&world, 0)), (300, false));
        assert!(world.run_until(1_000, |world| sees(world, 0)));
        assert_eq!(world.now_ms(), 350);
    }

    #[test]
    fn each_end_of_a_cut_connection_finds_out_by_its_own_pings() {
        let (mut first, mut apart) = (Vec::new(), 0);
        for seed in 0..20 {
            let mut world = pair(seed);
            // Vary the timing of the pings relative to the cut.
            world.run_for(60_000 + seed * 511);
            world.cut(&[0], &[1]);
            let cut_ms = world.now_ms();
            assert!(world.run_until(30_000, |world| !sees(world, 0) || !sees(world, 1)));
            first.push(world.now_ms() - cut_ms);
            assert!(world.run_until(2_000, |world| !sees(world, 0) && !sees(world, 1)), "they were pinged together");
            apart += u32::from(world.now_ms() - cut_ms > *first.last().unwrap());
        }
        assert!(first.iter().all(|ms| (9_900..=21_000).contains(ms)), "{first:?}");
        let (least, most) = (first.iter().min().unwrap(), first.iter().max().unwrap());
        assert!(most - least > 5_000, "{first:?}");
        assert!(apart > 10, "each looks at its own times");
    }

    #[test]
    fn a_connection_outlives_a_short_cut_and_what_was_said_meanwhile_comes_late() {
        let mut world = pair(3);
        let bank = world.bank_of(0);
        world.run_for(5_000);
        connected(&mut world);
        world.cut(&[0], &[1]);
        let id = world.teach(0, bank, 1).unwrap();
        world.run_for(5_000);
        world.heal();
        let healed_ms = world.now_ms();
        assert!(world.run_until(10_000, |world| world.node(1).holds(&bank, &id)));
        // Sent again 300, 900, 2,100, 4,500 and 9,300 ms after it was first sent.
        let late_ms = world.now_ms() - healed_ms;
        assert!((4_300..4_500).contains(&late_ms), "{late_ms}");
        world.run_for(60_000);
        assert_eq!(connected(&mut world), 0, "it is the connection they had");
        assert_eq!(world.counters().lost, 0);
    }

    #[test]
    fn a_dial_that_begins_in_a_cut_connects_when_its_first_packet_is_sent_again() {
        let mut world = pair(4);
        world.cut(&[0], &[1]);
        assert!(world.run_until(30_000, |world| !sees(world, 0) && !sees(world, 1)));
        world.run_for(4_000);
        world.heal();
        let healed_ms = world.now_ms();
        assert!(world.run_until(10_000, |world| sees(world, 0) && sees(world, 1)));
        let took_ms = world.now_ms() - healed_ms;
        // The dial of the first second after the end began is under way all that time.
        assert!((350..4_500).contains(&took_ms), "{took_ms}");
        assert_eq!(connected(&mut world), 2);
    }

    #[test]
    fn a_new_connection_takes_the_place_of_one_that_only_one_end_has_given_up() {
        let mut world = pair(5);
        world.run_for(3_000);
        let id = world.network.connections.id_between(0, 1).unwrap();
        world.cut(&[0], &[1]);
        world.close(0, id);
        assert!(!sees(&world, 0) && sees(&world, 1));
        world.heal();
        // Its close and its next dial are both in flight. In either order, the nodes end up with one connection.
        world.run_for(5_000);
        assert!(sees(&world, 0) && sees(&world, 1));
        assert_eq!(world.network.connections.all().count(), 1);
    }

    #[test]
    fn who_stands_still_for_long_is_given_up_and_told_when_it_goes_on() {
        let mut world = pair(6);
        world.run_for(5_000);
        world.pause(1, 40_000);
        assert!(world.run_until(21_000, |world| !sees(world, 0)));
        assert!(sees(&world, 1), "it cannot know");
        world.run_for(60_000);
        assert!(sees(&world, 0) && sees(&world, 1));
        let mut brief = pair(7);
        brief.run_for(5_000);
        connected(&mut brief);
        brief.pause(1, 5_000);
        brief.run_for(60_000);
        assert_eq!(connected(&mut brief), 0, "a short one goes unnoticed");
    }
}
