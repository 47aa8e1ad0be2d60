sources = files('assignors.cc', 'member_metadata.cc', 'sticky_assignor.cc', 'topic_pattern.cc')
