//! A member is warned before its room for proposals is full.

use tributary_client::{
    AdminAction, Ballot, Client, ClientConfig, OperationError, OutcomeCode, ShapeChange, wall_clock,
};
use tributary_service::keys::read_signing_key;

use crate::cluster::{Cluster, shown, text};

#[tokio::test]
async fn proposals_warns_of_the_room_as_the_chain_counts_it() {
    let cluster =
        Cluster::up(&["--chains", "1", "--relays", "1", "--institutions", "a,b", "--charter", "2"]);
    let directory = |name: &str| cluster.path().join("institutions").join(name);
    let warnings = |name: &str| {
        let output = cluster.run_raw(&["--cluster", shown(&directory(name)), "proposals"]);
        assert!(output.status.success(), "{output:?}");
        text(&output.stderr)
    };
    let config = ClientConfig::load(&directory("b").join("client.toml")).unwrap();
    let client = Client::connect(config).await.unwrap();
    let key = read_signing_key(&directory("b").join("governing.key")).unwrap();
    let chain = client.genesis().hf_chain();
    let view = client.admin().governance(chain).await.unwrap().value;
    let propose = async |number: u64| {
        let action = AdminAction::ChangeShape(ShapeChange::PauseMove(number));
        let resolution =
            view.draft(vec![action], wall_clock()..wall_clock().plus_ms(3_600_000), number);
        client.admin().vote(Ballot::sign(client.cluster(), chain, resolution, true, &key)).await
    };
    for (numbers, is_warned) in [(0..110, false), (110..130, true)] {
        for number in numbers {
            propose(number).await.unwrap();
        }
        assert_eq!(warnings("b").contains("of its room for proposals"), is_warned);
    }
    let mut last = Ok(());
    for number in 130..170 {
        last = propose(number).await;
    }
    assert!(
        matches!(last, Err(OperationError::Refused { code: OutcomeCode::LimitReached, .. })),
        "{last:?}"
    );
    assert!(warnings("b").contains("b has used about 99 % of its room"));
    assert!(!warnings("a").contains("of its room"));
}
