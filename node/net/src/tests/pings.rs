//! Released nodes use libp2p's own ping behaviour.

use futures::StreamExt as _;
use libp2p::{Multiaddr, Swarm, SwarmBuilder, noise, ping, swarm::SwarmEvent, tcp, yamux};

use super::*;
use crate::{connection::Activity, keep_alive::KeepAlive};

const INTERVAL: Duration = Duration::from_millis(20);

fn swarm_with<B: libp2p::swarm::NetworkBehaviour>(behaviour: B) -> Swarm<B> {
    SwarmBuilder::with_new_identity()
        .with_tokio()
        .with_tcp(tcp::Config::default(), noise::Config::new, yamux::Config::default)
        .expect("noise takes an ed25519 key")
        .with_behaviour(|_| behaviour)
        .expect("it cannot fail")
        .with_swarm_config(|config| config.with_idle_connection_timeout(PATIENCE))
        .build()
}

#[tokio::test]
async fn pings_are_exchanged_with_libp2ps_own_behaviour() {
    let mut ours = swarm_with(KeepAlive::new(INTERVAL, INTERVAL));
    let mut theirs = swarm_with(ping::Behaviour::new(ping::Config::new().with_interval(INTERVAL * 10)));
    let loopback: Multiaddr = "/ip4/127.0.0.1/tcp/0".parse().expect("a multiaddr");
    theirs.listen_on(loopback).expect("loopback is available");
    let mut our_pings = 0;
    let mut their_pings = 0;
    let exchange = async {
        while our_pings < 3 || their_pings < 3 {
            tokio::select! {
                event = ours.select_next_some() => match event {
                    SwarmEvent::ConnectionEstablished { peer_id, connection_id, .. } => {
                        ours.behaviour_mut().watch(peer_id, connection_id, Activity::now());
                    }
                    SwarmEvent::Behaviour(ping) => {
                        ping.result.expect("libp2p answers");
                        our_pings += 1;
                    }
                    _ => {}
                },
                event = theirs.select_next_some() => match event {
                    SwarmEvent::NewListenAddr { address, .. } => ours.dial(address).expect("it can be dialled"),
                    SwarmEvent::Behaviour(ping) => {
                        ping.result.expect("this crate answers");
                        their_pings += 1;
                    }
                    _ => {}
                },
            }
        }
    };
    timeout(PATIENCE, exchange).await.expect("both ends keep pinging");
}
