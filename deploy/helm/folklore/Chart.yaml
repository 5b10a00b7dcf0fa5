apiVersion: v2
name: folklore
description: A site of a Folklore fleet, or replicas of one bank
type: application
version: 0.1.9
appVersion: 0.1.9
