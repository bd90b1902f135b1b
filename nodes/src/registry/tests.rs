use super::*;
use crate::builtin::echo::Echo;
use crate::strategies::flood::Flood;

const FANOUT: Parameter = Parameter {
    name: "fanout",
    kind: Kind::Count,
    default: "3",
    summary: "",
};

const MINE: NodeEntry = NodeEntry::node("mine", |_| Ok(Box::new(Echo)));

fn message(spec: &str) -> String {
    Registry::new()
        .build(spec)
        .err()
        .expect("the spec is invalid")
        .to_string()
}

#[test]
fn every_node_builds_and_has_unique_name() {
    for entry in builtins() {
        assert!(Registry::new().build(entry.name).is_ok(), "{}", entry.name);
        assert_eq!(
            builtins().filter(|other| other.name == entry.name).count(),
            1
        );
        let hidden = entry.name.starts_with("broken-") || entry.name == "circulate";
        assert_eq!(entry.hidden, hidden);
        for parameter in entry.parameters {
            let spec = with_parameter(entry.name, parameter.name, parameter.default);
            assert!(Registry::new().build(&spec).is_ok(), "{spec}");
        }
    }
}

#[test]
fn errors_suggest_valid_alternatives() {
    let unknown = message("flood-rety:retry=1s");
    let expected =
        "unknown built-in node `flood-rety`; did you mean `flood-retry`? (expected one of: ";
    assert!(unknown.starts_with(expected), "{unknown}");
    assert!(unknown.contains(", sample") && !unknown.contains("broken-"));
    assert_eq!(
        message("flood-retry:rety=1s"),
        "`flood-retry` has no parameter `rety`; did you mean `retry`? (expected one of: retry, batch)"
    );
    assert_eq!(
        message("flood:batch=3"),
        "`flood` has no parameter `batch` (it takes no parameters)"
    );
    assert_eq!(
        message("flood-retry:batch=0"),
        "invalid value `0` for `batch`: expected a positive integer (default 1000)"
    );
    assert_eq!(
        message("g-set:gossip=5\u{7}furlongs"),
        "invalid value `5\\u{7}furlongs` for `gossip`: expected a positive duration, such as \
             `200ms` or `1.5s` (default 100ms)"
    );
    assert_eq!(
        message("sample:share=1.5"),
        "invalid value `1.5` for `share`: expected a fraction from 0 to 1, such as `0.3` or \
             `30%` (default 0)"
    );
    assert_eq!(
        message("sample:among=all"),
        "invalid value `all` for `among`: expected one of others, neighbors (default others)"
    );
    assert_eq!(
        message("flood-retry:retry=1s,retry=2s"),
        "`retry` is set twice"
    );
    assert_eq!(
        message("flood-retry:batch"),
        "missing value for `batch`: expected a positive integer; write `batch=1000`"
    );
    assert!(!message("xyzzy").contains("did you mean"));
}

#[test]
fn only_strategies_run_in_the_lab() {
    for entry in builtins() {
        assert_eq!(entry.is_strategy(), entry.family.is_some());
        match Registry::new().build_for_lab(entry.name, None) {
            Ok(_) => assert!(entry.is_strategy()),
            Err(error) => {
                assert!(!entry.is_strategy());
                let start = format!(
                    "`{}` is not a gossip strategy (expected one of: ",
                    entry.name
                );
                assert!(error.to_string().starts_with(&start), "{error}");
            }
        }
    }
}

#[test]
fn registering_leaves_other_registries_unchanged() {
    let registry = Registry::new().strategy::<Flood>("mine").unwrap();
    assert!(registry.has_custom_nodes());
    assert!(!registry.resolve("mine").unwrap().is_builtin());
    assert!(registry.build_for_lab("mine", None).is_ok());

    let typo = registry.resolve("mnie").unwrap_err().to_string();
    assert!(typo.contains("did you mean `mine`?"), "{typo}");

    assert!(!Registry::new().has_custom_nodes());
    assert!(Registry::new().find("mine").is_none());
}

#[test]
fn malformed_and_taken_names_are_rejected() {
    for name in ["", "my node", "a:b", "a,b", "../a", "-a", "1", "é"] {
        let error = Registry::new().strategy::<Flood>(name).unwrap_err();
        assert_eq!(error, RegisterError::InvalidName(name));
    }

    let builtin = Registry::new().strategy::<Flood>("raft").unwrap_err();
    assert_eq!(builtin, RegisterError::BuiltinName("raft"));

    let registry = Registry::new().register(MINE).unwrap();
    let duplicate = registry.strategy::<Flood>("mine").unwrap_err();
    assert_eq!(duplicate, RegisterError::DuplicateName("mine"));
}

#[test]
fn incorrect_parameters_are_rejected() {
    fn rejected(parameters: &'static [Parameter]) -> String {
        let entry = NodeEntry { parameters, ..MINE };
        Registry::new().register(entry).unwrap_err().to_string()
    }

    assert_eq!(
        rejected(&[FANOUT, FANOUT]),
        "cannot register `mine`: the parameter `fanout` is declared twice"
    );
    assert_eq!(
        rejected(&[Parameter {
            default: "0",
            ..FANOUT
        }]),
        "cannot register `mine`: invalid default `0` for `fanout`: expected a positive integer"
    );
    assert!(
        rejected(&[Parameter {
            name: "a=b",
            ..FANOUT
        }])
        .contains("invalid parameter name `a=b`")
    );
}

#[test]
fn reading_an_undeclared_parameter_is_an_error_at_the_caller() {
    let entry = NodeEntry::node("mine", |settings| {
        let _ = settings.number_u32("fanout");
        Ok(Box::new(Echo))
    });
    let registry = Registry::new().register(entry).unwrap();

    let error = registry.resolve("mine").unwrap_err().to_string();
    assert!(
        error.starts_with(&format!("`mine` panicked at {}:", file!())),
        "{error}"
    );
    assert!(
        error.ends_with("the parameter `fanout` is not declared as a number"),
        "{error}"
    );
}
